#include "server/group/watched_call.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "core/base/timeout.hpp"

namespace keel {
namespace {

constexpr Duration longest_pause_between_probes = std::chrono::seconds(1);

class WatchedCall {
 public:
  WatchedCall(net::Network& network, const AdminTarget& port, std::string_view target, std::string_view change,
              Duration timeout, Duration silence, Completion<AdminReply> done)
      : network_(network),
        anonymous_{{port.address.host, port.address.port}, port.protect},
        silence_(bounded_timeout(silence)),
        done_(std::move(done)),
        call_(network, port, target, change, timeout, [this](Result<AdminReply> reply) { finish(std::move(reply)); }) {
    note_life();
    probe_soon();
  }

 private:
  void note_life() {
    deadline_.after(silence_, [this] {
      finish(fail(ErrorCode::timed_out,
                  fmt::format("it has answered nothing for {:g} s", std::chrono::duration<double>(silence_).count())));
    });
  }
  // A refusal shows life too.
  void probe_soon() {
    next_probe_.after(std::min<Duration>(silence_ / 4, longest_pause_between_probes), [this] {
      probe_.emplace(network_, anonymous_, "/health", std::nullopt, silence_, [this](const Result<AdminReply>& reply) {
        if (reply) note_life();
        probe_soon();
      });
    });
  }
  void finish(Result<AdminReply> reply) {
    if (done_) std::exchange(done_, nullptr)(std::move(reply));
  }

  net::Network& network_;
  const AdminTarget anonymous_;  // a health check needs no credentials
  const Duration silence_;
  Completion<AdminReply> done_;
  AdminCall call_;
  std::optional<AdminCall> probe_;
  ScopedTimer deadline_{network_.executor()};
  ScopedTimer next_probe_{network_.executor()};
};

}  // namespace

Result<AdminReply> call_admin_while_alive(Platform& waiting, const AdminTarget& port, std::string_view target,
                                          std::string_view change, Duration timeout, Duration silence) {
  net::Network& network = waiting.network();
  // A slow name server is no silence of the node.
  if (const auto server = address_of(port.address)) (void)network.resolver().wait_for(*server, net::max_lookup_wait);
  std::optional<WatchedCall> call;
  return wait_for<AdminReply>(waiting.runner(), [&](Completion<AdminReply> done) {
    call.emplace(network, port, target, change, timeout, silence, std::move(done));
  });
}

}  // namespace keel
