#include "node/storage/data_exchange.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "node/state/forwards.hpp"

namespace keel {
namespace {

constexpr std::size_t max_data_reads = 256;
constexpr std::size_t max_data_served = 64;
constexpr std::size_t max_data_piece = 1u << 20;

}  // namespace

DataExchange::DataExchange(const DataExchangeNeeds& needs)
    : DataExchangeNeeds(needs), last_tag_(options.raft.seed.drawn << forward_count_bits) {}

void DataExchange::run() {
  std::vector<std::uint64_t> late;
  for (const auto& [tag, read] : reads_) {
    if (read.deadline <= node.now()) late.push_back(tag);
  }
  for (const std::uint64_t tag : late)
    end_read(tag, fail(ErrorCode::timed_out, "the member did not answer in time"));
}

std::optional<Instant> DataExchange::next_deadline() const {
  return earliest_in(reads_, [](const auto& read) { return read.second.deadline; });
}

void DataExchange::end_all(const Error& why) {
  for (auto& [tag, read] : std::exchange(reads_, {}))
    read.done(std::unexpected(why));
}

std::vector<NodeId> DataExchange::sources() const {
  std::vector<NodeId> members;
  for (const Member& member : raft.configurations().current()->members) {
    if (member.id != options.raft.id && member.role != MemberRole::none) members.push_back(member.id);
  }
  if (std::erase(members, raft.leader()) > 0) members.push_back(raft.leader());
  return members;
}

void DataExchange::read_from(NodeId member, std::string_view name, std::uint64_t offset, std::size_t max_bytes,
                             Completion<DataPiece> done) {
  const bool is_busy = reads_.size() >= max_data_reads;
  if (!node.runs() || is_busy) {
    return node.executor().post([is_busy, done = std::move(done)]() mutable {
      done(is_busy ? fail(ErrorCode::overloaded, "too many reads from other members are in progress")
                   : fail(ErrorCode::stopping, "this node has stopped"));
    });
  }
  const std::uint64_t tag = ++last_tag_;
  reads_.emplace(tag, Read{member, node.now() + raft.options().election_timeout, std::move(done)});
  messenger.send(member, DataRequest{.tag = tag,
                                     .offset = offset,
                                     .max_bytes = static_cast<std::uint32_t>(std::min(max_bytes, max_data_piece)),
                                     .name = Payload::copy_of(std::as_bytes(std::span(name)))});
  node.wake();
}

void DataExchange::end_read(std::uint64_t tag, Result<DataPiece> piece) {
  auto found = reads_.extract(tag);
  if (!found.empty()) found.mapped().done(std::move(piece));
}

// A request beyond `max_data_served` is dropped, and the member asks again.
void DataExchange::handle_request(NodeId from, const DataRequest& request) {
  if (served_ >= max_data_served) return;
  const auto answer = [this, from, tag = request.tag](const Result<DataPiece>& piece) {
    messenger.send(
        from,
        DataPart{
            .tag = tag, .size = piece ? piece->size : 0, .gone = !piece, .bytes = piece ? piece->bytes : Payload()});
    node.wake();
  };
  if (user_gate == nullptr) return answer(fail(ErrorCode::not_found, ""));
  ++served_;
  const std::size_t most = std::min<std::size_t>(request.max_bytes, max_data_piece);
  user_gate->read(as_text(request.name.bytes()), request.offset, most,
                  node.completion([this, answer](const Result<DataPiece>& piece) {
                    --served_;
                    answer(piece);
                  }));
}

void DataExchange::handle_part(NodeId from, const DataPart& part) {
  const auto read = reads_.find(part.tag);
  if (read == reads_.end() || read->second.member != from) return;  // a late or repeated answer
  if (part.gone)
    return end_read(part.tag, fail(ErrorCode::not_found, fmt::format("node {} does not have it", from.value())));
  end_read(part.tag, DataPiece{part.size, part.bytes});
}

}  // namespace keel
