#include "sim/groups/random/counter_machine.hpp"

#include <algorithm>
#include <charconv>
#include <sstream>
#include <stdexcept>

#include <fmt/format.h>

#include "core/wire/checksum.hpp"
#include "keel/port/snapshot_source.hpp"

namespace keel::sim {
namespace {

struct ThreadedCountersParts {
  ThreadedCountersParts(CounterMachine::Hooks hooks, Executor& thread)
      : counters(std::move(hooks)), threaded(counters, thread) {}

  CounterMachine counters;
  ThreadedMachine threaded;
};

struct ThreadedCounters final : ThreadedCountersParts, ForwardingMachine, Splittable {
  ThreadedCounters(CounterMachine::Hooks hooks, Executor& thread)
      : ThreadedCountersParts(std::move(hooks), thread), ForwardingMachine(threaded) {}
  Result<std::unique_ptr<SnapshotSource>> split(const GroupInfo& info) override { return counters.split(info); }
};

}  // namespace

std::string KeyWrite::text() const {
  const std::string timer = timer_ms == 0 ? "" : fmt::format("@{}", timer_ms);
  return fmt::format("{}{}{}{}{}", static_cast<char>(kind), key, marker, number, timer).append(padding, '.');
}

KeyWrite KeyWrite::parse(std::string_view text) {
  const std::size_t at = text.find(marker);
  if (at == std::string_view::npos) return {};
  KeyWrite write{static_cast<Kind>(text.front()), std::string(text.substr(1, at - 1))};
  const char* const end = text.data() + text.size();
  const char* rest = std::from_chars(text.data() + at + marker.size(), end, write.number).ptr;
  if (rest != end && *rest == '@') rest = std::from_chars(rest + 1, end, write.timer_ms).ptr;
  write.padding = static_cast<std::size_t>(end - rest);
  return write;
}

bool KeyWrite::erases(ByteView command) {
  return !command.empty() && static_cast<Kind>(command.front()) == Kind::erase;
}

std::string KeyWrite::applied_to(std::string_view value) const {
  const std::size_t kept = kind == Kind::count ? value.size() - std::min(value.find('.'), value.size()) : 0;
  return fmt::format(" {} {} ", key, count_of(key, value) + 1).append(kind == Kind::store ? padding : kept, '.');
}

// The id sorts right after the key, so the split of a range keeps the two together.
void KeyWrite::set_timer(const Command& command) const {
  if (timer_ms == 0) return;
  (void)command.schedule(fmt::format("{}/{}", key, number), command.time() + std::chrono::milliseconds(timer_ms),
                         KeyWrite{.key = key, .number = number + 1}.text());
}

std::uint64_t count_of(const std::string& key, std::string_view state) {
  const std::string head = " " + key + " ";
  std::uint64_t count = 0;
  for (auto at = state.find(head); at != std::string_view::npos && count == 0; at = state.find(head, at + 1))
    std::from_chars(state.data() + at + head.size(), state.data() + state.size(), count);
  return count;
}

void CounterMachine::apply(std::span<Command> commands, Index up_to, Completion<Replies> done) {
  if (works() && hooks_.fate) fate_ = hooks_.fate();
  if (fate_ == Fate::fails) throw std::runtime_error(std::string(fated_failure));
  if (works()) SimpleMachine::apply(commands, up_to, std::move(done));
}

Reply CounterMachine::execute(const Command& command) {
  if (hooks_.is_broken) throw std::runtime_error("this host runs the wrong program");
  const KeyWrite write = KeyWrite::parse(command.text());
  if (write.key < end_) {
    Value& value = values_[write.key];
    ++value.count;
    write.set_timer(command);
    if (write.kind != KeyWrite::Kind::count) value.bytes = write.kind == KeyWrite::Kind::store ? write.padding : 0;
  }
  Reply reply = get(write.key);
  if (hooks_.records_results) command.record_result(reply);
  if (hooks_.executed) hooks_.executed(command.index, write, reply);
  return reply;
}

Reply CounterMachine::get(const std::string& key) const {
  if (key >= end_) return Reply(elsewhere);
  const auto found = values_.find(key);
  return std::to_string(found == values_.end() ? 0 : found->second.count);
}

std::string CounterMachine::summary() const {
  std::string text = end_;
  for (const auto& [key, value] : values_)
    text += fmt::format(" {} {} {}", key, value.count, value.bytes);
  return text;
}

std::size_t CounterMachine::stored_bytes() const {
  std::size_t bytes = 0;
  for (const auto& [key, value] : values_)
    bytes += value.bytes;
  return bytes;
}

std::optional<std::string> CounterMachine::save() const {
  std::string state = summary() + "\n";
  state.append(stored_bytes(), '.');
  return state;
}

std::optional<StateDigest> CounterMachine::quick_digest() const {
  if (!hooks_.has_digest) return std::nullopt;
  const std::string state = summary();
  return StateDigest{.value = wire::checksum_of(std::as_bytes(std::span(state)))};
}

bool CounterMachine::load(std::string_view state) {
  if (hooks_.is_broken) return false;
  const std::size_t line = state.find('\n');
  std::istringstream words{std::string(state.substr(0, line))};
  words >> end_;
  values_.clear();
  for (std::string key; words >> key;)
    words >> values_[key].count >> values_[key].bytes;
  return save() == state;
}

Result<std::unique_ptr<SnapshotSource>> CounterMachine::split(const GroupInfo& info) {
  if (info.data >= end_) return fail(ErrorCode::invalid, "this range has been split there already");
  if (hooks_.refuses_split && hooks_.refuses_split(info)) return fail(ErrorCode::io, "this machine refuses the split");
  CounterMachine child({});
  child.end_ = std::exchange(end_, info.data);
  child.values_.insert(values_.lower_bound(end_), values_.end());
  values_.erase(values_.lower_bound(end_), values_.end());
  return make_snapshot_source([state = child.save().value_or("")]() mutable { return std::exchange(state, {}); });
}

std::unique_ptr<StateMachine> make_threaded_counters(CounterMachine::Hooks hooks, Executor& thread) {
  return std::make_unique<ThreadedCounters>(std::move(hooks), thread);
}

const CounterMachine* counters_in(const StateMachine& machine) {
  const auto* const threaded = dynamic_cast<const ThreadedCounters*>(&machine);
  return threaded != nullptr ? &threaded->counters : dynamic_cast<const CounterMachine*>(&machine);
}

}  // namespace keel::sim
