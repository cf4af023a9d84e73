// The application of the random runs with ranges, and what its users may expect of it.
//
// Each key has a list, to which every write appends its own number. A reply is the whole list, so it shows every write
// that was lost, repeated or reordered.
#pragma once

#include <map>
#include <set>
#include <sstream>
#include <string>

#include <fmt/format.h>

#include "keel/port/durable_machine.hpp"
#include "keel/port/simple_machine.hpp"
#include "keel/port/snapshot_source.hpp"
#include "keel/replica/groups.hpp"

namespace keel::test {

struct ListAppend {
  std::string key;
  std::string item = {};
  std::size_t padding = 0;     // the value keeps this many bytes besides the list
  std::uint64_t timer_ms = 0;  // if set, a timer appends the item once more, after a "t"

  [[nodiscard]] std::string text() const {
    return fmt::format("{} {} {} {} {}", key, item, padding, timer_ms, std::string(padding, '.'));
  }
  static ListAppend parse(std::string_view text) {
    ListAppend append;
    std::istringstream(std::string(text.substr(0, 60))) >> append.key >> append.item >> append.padding >>
        append.timer_ms;
    return append;
  }
  static std::string list_in(std::string_view value) { return std::string(value.substr(0, value.find('.'))); }

  // Returns the list.
  Reply apply(std::string& value, const Command& command) const {
    const ListAppend later{key, "t" + item, padding};
    if (timer_ms > 0)
      (void)command.schedule(key + "/" + item, command.time() + std::chrono::milliseconds(timer_ms), later.text());
    const Reply list = list_in(value) + item + ",";
    value = list + std::string(padding, '.');
    return list;
  }
};

inline RangeOptions list_ranges(std::uint64_t split_bytes) {
  const auto execute = [](RangeBatch& batch, const Command& command) -> Result<Reply> {
    const ListAppend append = ListAppend::parse(command.text());
    std::string value = batch.get(append.key).value_or("");
    const Reply list = append.apply(value, command);
    batch.put(append.key, value);
    return list;
  };
  const auto answer = [](const RangeReader& range, std::string_view key) {
    return ListAppend::list_in(range.get(key).value_or(""));
  };
  return {.execute = execute, .answer = answer, .split_bytes = split_bytes};
}

// A group that is not a range has one key, which is its GroupInfo::data.
struct SingleList {
  std::string value;
  std::function<void(const Command&)> before_command = {};

  Reply append(const Command& command) {
    if (before_command) before_command(command);
    return ListAppend::parse(command.text()).apply(value, command);
  }
};

class ListInMemory final : public SimpleMachine, public SingleList {
 public:
  Reply execute(const Command& command) override { return append(command); }
  [[nodiscard]] std::optional<std::string> save() const override { return value; }
  bool load(std::string_view state) override { return value = state, true; }
};

// A restart finds only what was flushed.
class ListOnDisk final : public DurableMachine, public Flushable, public SingleList {
 public:
  struct File {
    std::string value;
    Index applied;
    std::map<std::string, std::string> values;
  };

  explicit ListOnDisk(File& file) : SingleList{file.value}, file_(file), applied_(file.applied), values_(file.values) {}

  Index applied() override { return applied_; }
  Result<Values> values() override { return Values(values_.begin(), values_.end()); }
  void apply_with(std::span<Command> commands, Index up_to, Finish finish, Completion<Replies> done) override {
    Replies replies;
    for (Command& command : commands)
      replies.push_back(command.claim() ? append(command) : Reply());
    store(up_to, finish ? finish(replies) : Values());
    done(std::move(replies));
  }
  Result<std::unique_ptr<SnapshotSource>> snapshot() override {
    return make_snapshot_source([text = value]() mutable { return std::exchange(text, {}); });
  }
  void restore_with(std::unique_ptr<SnapshotSource> source, Index index, Values values,
                    Completion<void> done) override {
    const auto text = std::make_shared<std::string>();
    read_snapshot(
        std::move(source), [text](std::string_view piece) { return *text += piece, Result<void>(); },
        [=, this, done = std::move(done)](const Result<void>& read) mutable {
          if (read) {
            value = *text;
            values_.clear();
            store(index, values);
          }
          done(read);
        });
  }
  void flush(Completion<Index> done) override {
    file_ = {value, applied_, values_};
    done(applied_);
  }

 private:
  void store(Index index, const Values& values) {
    for (const auto& [name, bytes] : values)
      bytes.empty() ? void(values_.erase(name)) : void(values_[name] = bytes);
    applied_ = index;
  }

  File& file_;
  Index applied_;
  std::map<std::string, std::string> values_;
};

// What the users have seen of one key. The functions return what is wrong, or an empty string.
class ListLedger {
 public:
  [[nodiscard]] const std::string& longest() const { return longest_; }
  void will_send(const ListAppend& append) {
    if (append.timer_ms > 0) timers_.insert(append.item);
  }

  // `known`: the size of `longest` when the call began. `item` is empty for a read.
  [[nodiscard]] std::string answered(const std::string& list, std::size_t known, const std::string& item) {
    if (!list.starts_with(longest_) && !longest_.starts_with(list)) return complaint("writes are lost", list);
    if (list.size() < known + item.size()) return complaint("the reply is stale", list);
    if (!item.empty() && !("," + list).ends_with("," + item + ","))
      return complaint("the reply is not for " + item, list);
    if (list.size() <= longest_.size()) return {};
    std::istringstream added(list.substr(std::exchange(longest_, list).size()));
    for (std::string each; std::getline(added, each, ',');) {
      if (!items_.insert(each).second) return complaint(each + " is repeated", list);
    }
    return {};
  }
  [[nodiscard]] std::string missing_timer() const {
    for (const std::string& item : timers_) {
      if (items_.contains(item) != items_.contains("t" + item)) return complaint("a timer is missing", item);
    }
    return {};
  }

  std::size_t open_calls = 0;
  bool is_frozen = false;  // no calls begin

 private:
  [[nodiscard]] std::string complaint(const std::string& what, const std::string& got) const {
    return fmt::format("{}: '{}', and the longest list is '{}'", what, got, longest_);
  }

  std::string longest_;
  std::set<std::string> items_;
  std::set<std::string> timers_;
};

}  // namespace keel::test
