#include "sim/groups/random/counter_machine.hpp"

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
  return fmt::format("{}{}{}{}", static_cast<char>(kind), key, marker, number).append(padding, '.');
}

KeyWrite KeyWrite::parse(std::string_view text) {
  const std::size_t at = text.find(marker);
  if (at == std::string_view::npos) return {};
  KeyWrite write{static_cast<Kind>(text.front()), std::string(text.substr(1, at - 1))};
  const char* const end = text.data() + text.size();
  write.padding =
      static_cast<std::size_t>(end - std::from_chars(text.data() + at + marker.size(), end, write.number).ptr);
  return write;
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
    if (write.kind != KeyWrite::Kind::count) value.bytes = write.kind == KeyWrite::Kind::store ? write.padding : 0;
  }
  Reply reply = get(write.key);
  if (hooks_.executed) hooks_.executed(command.index, write, reply);
  return reply;
}

bool CounterMachine::frees_space(ByteView command) const {
  return !command.empty() && static_cast<KeyWrite::Kind>(command.front()) == KeyWrite::Kind::erase;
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

const CounterMachine& counters_in(const StateMachine& machine) {
  const auto* const threaded = dynamic_cast<const ThreadedCounters*>(&machine);
  return threaded != nullptr ? threaded->counters : dynamic_cast<const CounterMachine&>(machine);
}

}  // namespace keel::sim
