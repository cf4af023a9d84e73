#include "sim/groups/random/key_ledger.hpp"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace keel::sim {

std::uint64_t KeyLedger::begin_write(const KeyWrite& write) {
  const std::uint64_t number = writes_.size();
  writes_.push_back({write});
  if (write.timer_ms > 0) writes_.push_back({{.key = write.key}});
  return number;
}

void KeyLedger::executed(std::uint64_t group, Index index, const KeyWrite& write, const Reply& reply) {
  const auto [entry, is_first] = logs_[group].try_emplace(index, write.number, reply);
  if (is_first && !reply.empty()) executed_first(index, write, reply);
  const auto& [number, first] = entry->second;
  if (number == write.number && first == reply) return;
  journal_.violate("equal states",
                   fmt::format("entry {} of group {} is write {} with reply {} on one replica, and write {} with reply "
                               "{} on another",
                               index.value(), group, number, first, write.number, reply));
}

void KeyLedger::executed_first(Index index, const KeyWrite& write, const Reply& reply) {
  Write& known = writes_.at(write.number);
  if (known.index != Index()) {
    journal_.violate("at most once", fmt::format("write {} to {} was executed as entry {}, and again as entry {}",
                                                 write.number, write.key, known.index.value(), index.value()));
  }
  if (known.is_refused)
    journal_.violate("outcomes", fmt::format("write {} to {} was refused, and then executed", write.number, write.key));
  known = {write, index, reply};
  if (reply == CounterMachine::elsewhere) return;
  check_order(write);
  Key& key = keys_[write.key];
  if (write.kind == KeyWrite::Kind::store) key.most_stored = std::max<std::uint64_t>(key.most_stored, write.padding);
  const std::uint64_t expected = ++key.executed;
  if (std::stoull(reply) != expected) {
    journal_.violate("durability", fmt::format("write {} gives {} the count {}, but that key has had {} writes",
                                               write.number, write.key, reply, expected));
  }
}

void KeyLedger::check_order(const KeyWrite& write) {
  const auto sender = senders_.find(write.number);
  if (sender == senders_.end()) return;
  const std::uint64_t before = std::exchange(last_writes_[{sender->second, write.key}], write.number);
  if (before <= write.number) return;
  journal_.violate("order",
                   fmt::format("write {} to {} is executed after write {}, which its client has submitted later",
                               write.number, write.key, before));
}

void KeyLedger::answered(const KeyWrite& write, const Result<Reply>& reply) {
  Write& known = writes_.at(write.number);
  if (!reply && outcome_of(reply.error().code) == Outcome::unknown) return journal_.count("commands: unknown");
  journal_.count(reply ? "commands: acknowledged" : "commands: refused");
  if (reply && write.timer_ms > 0) journal_.count("commands: acknowledged with a timer");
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
    expected.emplace_back(each->first.value(), each->second.first);
  if (!got.empty()) journal_.count("consumers: batches");
  if (got == expected) return;
  journal_.violate("consumers", fmt::format("a consumer of group {} got the entries and writes {}: expected {}", group,
                                            got, expected));
}

void KeyLedger::restore(const std::string& name, std::uint64_t count) {
  Key& known = keys_[name];
  if (count < known.seen)
    journal_.violate("backup", fmt::format("a backup has {} of the {} writes to {}", count, known.seen, name));
  known = {.executed = count, .seen = known.seen, .was_restored = true};
  for (Write& write : writes_) {
    if (write.command.key == name && write.count() > count) write = {write.command};
  }
}

std::string KeyLedger::missing_timer() const {
  for (std::size_t number = 1; number < writes_.size(); ++number) {
    const Write& write = writes_[number];
    if (write.command.timer_ms == 0) continue;
    const bool is_set = write.count() > 0;
    const bool has_fired = writes_[number + 1].index != Index();
    if (is_set != has_fired && !keys_.at(write.command.key).may_be_removed)
      return fmt::format("the timer of write {} to {} {}", number, write.command.key,
                         is_set ? "has not fired" : "was never set");
  }
  return {};
}

std::uint64_t KeyLedger::bytes_of_large_writes() const {
  std::uint64_t bytes = 0;
  for (const Write& write : writes_)
    bytes += write.command.padding > largest_usual_write ? write.command.padding : 0;
  return bytes;
}

}  // namespace keel::sim
