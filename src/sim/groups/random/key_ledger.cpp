#include "sim/groups/random/key_ledger.hpp"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace keel::sim {

std::uint64_t KeyLedger::begin_write() {
  writes_.emplace_back();
  return writes_.size() - 1;
}

void KeyLedger::executed(std::uint64_t group, Index index, const KeyWrite& write, const Reply& reply) {
  const auto [entry, is_first] = logs_[group].emplace(index, write.number);
  if (is_first) return executed_first(index, write, reply);
  const Reply& first = writes_.at(entry->second).reply;
  if (entry->second == write.number && first == reply) return;
  journal_.violate("equal states",
                   fmt::format("entry {} of group {} is write {} with reply {} on one replica, and write {} with reply "
                               "{} on another",
                               index.value(), group, entry->second, first, write.number, reply));
}

void KeyLedger::executed_first(Index index, const KeyWrite& write, const Reply& reply) {
  Write& known = writes_.at(write.number);
  if (known.index != Index()) {
    journal_.violate("at most once", fmt::format("write {} to {} was executed as entry {}, and again as entry {}",
                                                 write.number, write.key, known.index.value(), index.value()));
  }
  if (known.is_refused)
    journal_.violate("outcomes", fmt::format("write {} to {} was refused, and then executed", write.number, write.key));
  known = {index, reply};
  if (reply == CounterMachine::elsewhere) return;
  const std::uint64_t expected = ++keys_[write.key].executed;
  if (std::stoull(reply) != expected) {
    journal_.violate("durability", fmt::format("write {} gives {} the count {}, but that key has had {} writes",
                                               write.number, write.key, reply, expected));
  }
}

void KeyLedger::answered(const KeyWrite& write, const Result<Reply>& reply) {
  Write& known = writes_.at(write.number);
  if (!reply && outcome_of(reply.error().code) == Outcome::unknown) return journal_.count("commands: unknown");
  journal_.count(reply ? "commands: acknowledged" : "commands: refused");
  known.is_refused = !reply;
  if (known.reply != reply.value_or("")) {
    return journal_.violate("outcomes",
                            fmt::format("write {} to {} was answered with '{}', but the reply was '{}'", write.number,
                                        write.key, reply ? *reply : reply.error().message, known.reply));
  }
  if (!reply || *reply == CounterMachine::elsewhere) return;
  std::uint64_t& seen = keys_[write.key].seen;
  seen = std::max<std::uint64_t>(seen, std::stoull(*reply));
}

void KeyLedger::read(const std::string& key, std::uint64_t seen, const Result<Reply>& reply) {
  journal_.count(reply ? "reads: answered" : "reads: failed");
  if (!reply || *reply == CounterMachine::elsewhere) return;
  Key& known = keys_[key];
  const std::uint64_t count = std::stoull(*reply);
  if (count < seen || count > known.executed) {
    journal_.violate("linearizability",
                     fmt::format("a read of {} gives {}: expected {} to {}", key, count, seen, known.executed));
  }
  known.seen = std::max(known.seen, count);
}

void KeyLedger::followed(std::uint64_t group, Index from, Index next, const FollowedBatch& batch) {
  using Entries = std::vector<std::pair<std::uint64_t, std::uint64_t>>;
  Entries got;
  for (const FollowedCommand& command : batch)
    got.emplace_back(command.index.value(), KeyWrite::parse(command.text()).number);
  Entries expected;
  const auto& log = logs_[group];
  for (auto each = log.lower_bound(from); each != log.end() && each->first < next; ++each)
    expected.emplace_back(each->first.value(), each->second);
  if (!got.empty()) journal_.count("consumers: batches");
  if (got == expected) return;
  journal_.violate("consumers", fmt::format("a consumer of group {} got the entries and writes {}: expected {}", group,
                                            got, expected));
}

}  // namespace keel::sim
