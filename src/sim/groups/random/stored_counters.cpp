#include "sim/groups/random/stored_counters.hpp"

#include <new>
#include <utility>

#include "hosts/ranges/range_access.hpp"
#include "hosts/ranges/range_store.hpp"

namespace keel::sim {
namespace {

// A range would turn any other exception into a reply.
Reply count_in_value(std::string& value, const Command& command, const CounterMachine::Hooks& hooks, bool is_owned) {
  if ((hooks.fate && hooks.fate() != CounterMachine::Fate::works) || hooks.is_broken) throw std::bad_alloc();
  const KeyWrite write = KeyWrite::parse(command.text());
  value = write.applied_to(value);
  write.set_timer(command);
  Reply reply = is_owned ? std::to_string(count_of(write.key, value)) : "";
  if (hooks.executed) hooks.executed(command.index, write, reply);
  return reply;
}

Reply read_from_range(const RangeReader& range, std::string_view key) {
  return std::to_string(count_of(std::string(key), range.get(key).value_or("")));
}

class CountersOnDisk final : public FileKeyMachine, public Flushable {
 public:
  CountersOnDisk(MachineFiles& files, Random random, ExecuteOnKeys execute)
      : FileKeyMachine(files, nullptr, random, std::move(execute)), own_files_(files) {}

  void flush(Completion<Index> done) override {
    own_files_.sync();
    done(own_files_.contents().applied);
  }
  [[nodiscard]] bool frees_space(ByteView command) const override { return KeyWrite::erases(command); }
  [[nodiscard]] std::string value_of(const std::string& key) const { return own_files_.contents().keys.get(key); }

 private:
  MachineFiles& own_files_;
};

}  // namespace

RangeOptions counting_ranges(std::function<CounterMachine::Hooks(const GroupInfo&)> hooks_for) {
  const auto execute = [hooks_for = std::move(hooks_for)](RangeBatch& batch, const Command& command) {
    const std::uint64_t id = dynamic_cast<multi::RangeAccess&>(batch).group().value();
    const auto hooks = hooks_for({.id = id, .is_copy = id >= multi::RangeStore::first_copy});
    const std::string key = KeyWrite::parse(command.text()).key;
    std::string value = batch.get(key).value_or("");
    if (!batch.status() && batch.status().error().code == ErrorCode::failed) return Reply();  // nobody gets this reply
    Reply reply = count_in_value(value, command, hooks, batch.range().contains(key));
    if (hooks.executed_in && !reply.empty()) hooks.executed_in(KeyWrite::parse(command.text()).number, batch.range());
    batch.put(key, value);
    return reply;
  };
  return {.execute = execute, .answer = read_from_range, .frees_space = KeyWrite::erases};
}

std::unique_ptr<StateMachine> make_counters_on_disk(MachineFiles& files, Random random, CounterMachine::Hooks hooks) {
  const auto execute = [hooks = std::move(hooks)](KeyValues& keys, const Command& command) {
    const std::string key = KeyWrite::parse(command.text()).key;
    std::string value = keys.get(key);
    Reply reply = count_in_value(value, command, hooks, true);
    keys.put(key, value);
    return reply;
  };
  files.lose_unsynced();
  return std::make_unique<CountersOnDisk>(files, random, execute);
}

Reply read_count(const StateMachine& machine, const std::string& key) {
  if (kind_of_key(key) == GroupKind::in_memory) return counters_in(machine)->get(key);
  if (kind_of_key(key) == GroupKind::range) return read_from_range(dynamic_cast<const RangeReader&>(machine), key);
  return std::to_string(count_of(key, dynamic_cast<const CountersOnDisk&>(machine).value_of(key)));
}

}  // namespace keel::sim
