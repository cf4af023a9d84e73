#include "server/start/address_check.hpp"

#include <chrono>
#include <utility>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "server/start/standing.hpp"

namespace keel {
namespace {

constexpr Duration longest_address_check = std::chrono::seconds(5);

}  // namespace

void AddressCheck::confirm(const Member& member, Incarnation directory, Completion<void> done) {
  const auto address = net::Address::parse(member.address);
  if (!address) return done(fail(ErrorCode::denied, address.error().message));
  if (calls_.contains(member.id)) return done(fail(ErrorCode::overloaded, "another join with this id is waiting"));
  auto answered = [this, member, directory, done = std::move(done)](const Result<AdminReply>& reply) mutable {
    calls_.erase(member.id);
    const auto found = reply ? Standing::parse(reply->body) : std::unexpected(reply.error());
    if (found && found->id == member.id && found->directory == directory) return done({});
    done(fail(ErrorCode::denied,
              fmt::format("the server that asks to be node {} does not answer at that node's address, {}",
                          member.id.value(), escape_controls(member.address))));
  };
  calls_.try_emplace(member.id, network_, ports_.peer_port(member.id, *address), StartQuestion{.from = self_}.target(),
                     std::nullopt, longest_address_check, std::move(answered));
}

}  // namespace keel
