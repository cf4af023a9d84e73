#pragma once

#include <functional>
#include <map>
#include <string>

#include "keel/port/simple_machine.hpp"
#include "keel/port/threaded_machine.hpp"
#include "keel/replica/groups.hpp"

namespace keel::sim {

// A command of a CounterMachine. Each kind adds one to its key's count.
struct KeyWrite {
  enum class Kind : char { count = '+', store = '=', erase = '-' };  // `store` keeps the padding, and `erase` drops it
  // What comes before the number in a command's text, and nowhere else on a disk.
  static constexpr std::string_view marker = " write #";

  Kind kind = Kind::count;
  std::string key;
  std::uint64_t number = 0;  // unique in a run
  std::size_t padding = 0;
  std::uint32_t timer_ms = 0;  // if set, a timer counts the key once more, as the write with the next number

  [[nodiscard]] std::string text() const;
  [[nodiscard]] static KeyWrite parse(std::string_view text);
  [[nodiscard]] static bool erases(ByteView command);
  // For ranges and machines on disk: the key's next value, which is " KEY COUNT " and the stored bytes.
  [[nodiscard]] std::string applied_to(std::string_view value) const;
  void set_timer(const Command& command) const;
};

// Finds the count of a key in its value, or in a summary or snapshot of any kind of group.
[[nodiscard]] std::uint64_t count_of(const std::string& key, std::string_view state);

// Counts the writes to a range of keys. A split gives the child all keys that are not less than its GroupInfo::data.
class CounterMachine final : public SimpleMachine, public Splittable {
 public:
  // The reply for a key that was given away. Any other reply is the key's count.
  static constexpr std::string_view elsewhere = "elsewhere";

  // What becomes of a machine at its next batch. It never recovers.
  enum class Fate : std::uint8_t { works, fails, hangs };
  static constexpr std::string_view fated_failure = "this machine fails for good";

  struct Hooks {
    std::function<void(Index, const KeyWrite&, const Reply&)> executed = {};
    std::function<bool(const GroupInfo&)> refuses_split = {};
    bool is_broken = false;  // the machine can neither apply commands nor load a snapshot
    bool has_digest = false;
    std::function<Fate()> fate = {};
    bool records_results = false;
    std::function<void(std::uint64_t write, const KeyRange&)> executed_in = {};  // only for ranges
  };
  explicit CounterMachine(Hooks hooks) : hooks_(std::move(hooks)) {}

  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override;
  Reply execute(const Command& command) override;
  [[nodiscard]] bool frees_space(ByteView command) const override { return KeyWrite::erases(command); }
  [[nodiscard]] std::optional<std::string> save() const override;
  [[nodiscard]] std::optional<StateDigest> quick_digest() const override;
  [[nodiscard]] MachineTraits machine_traits() override { return {.records_results = hooks_.records_results}; }
  bool load(std::string_view state) override;
  Result<std::unique_ptr<SnapshotSource>> split(const GroupInfo& info) override;

  [[nodiscard]] bool works() const { return fate_ == Fate::works; }
  [[nodiscard]] Reply get(const std::string& key) const;
  // The state in one line, without the stored bytes.
  [[nodiscard]] std::string summary() const;
  [[nodiscard]] std::size_t stored_bytes() const;

 private:
  struct Value {
    std::uint64_t count = 0;
    std::size_t bytes = 0;
  };

  const Hooks hooks_;
  Fate fate_ = Fate::works;
  std::string end_ = "~";
  std::map<std::string, Value> values_;
};

// A CounterMachine in a ThreadedMachine. `thread` must outlive it.
[[nodiscard]] std::unique_ptr<StateMachine> make_threaded_counters(CounterMachine::Hooks hooks, Executor& thread);
// Null unless `machine` is a CounterMachine, or comes from `make_threaded_counters`.
[[nodiscard]] const CounterMachine* counters_in(const StateMachine& machine);

}  // namespace keel::sim
