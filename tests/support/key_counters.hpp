#pragma once

#include <map>
#include <sstream>
#include <string>

#include "keel/port/simple_machine.hpp"
#include "keel/port/snapshot_source.hpp"
#include "keel/replica/groups.hpp"

namespace keel::test {

// Counters with keys from GroupInfo::data on. The command "KEY" adds one, and "KEY MILLISECONDS" does so after that time. The keys from
// a child's data on are the child's.
class Counters final : public SimpleMachine, public Splittable {
 public:
  Reply execute(const Command& command) override {
    std::istringstream words{std::string(command.text())};
    std::string key;
    long delay = 0;
    words >> key >> delay;
    if (!owns(key)) return "elsewhere";
    if (delay > 0)
      return command.schedule(key, command.time() + std::chrono::milliseconds(delay), key) ? "later" : "refused";
    return std::to_string(++counts_[key]);
  }
  [[nodiscard]] bool owns(const std::string& key) const { return key < end_; }
  [[nodiscard]] std::string get(const std::string& key) const {
    return !owns(key) ? "elsewhere" : std::to_string(counts_.contains(key) ? counts_.at(key) : 0);
  }

  [[nodiscard]] std::optional<std::string> save() const override {
    std::string text = end_;
    for (const auto& [key, count] : counts_)
      text += " " + key + " " + std::to_string(count);
    return text;
  }
  bool load(std::string_view state) override {
    std::istringstream words{std::string(state)};
    words >> end_;
    counts_.clear();
    for (std::string key; words >> key;)
      words >> counts_[key];
    return true;
  }

  Result<std::unique_ptr<SnapshotSource>> split(const GroupInfo& info) override {
    if (!owns(info.data)) return fail(ErrorCode::invalid, "not my key");
    Counters child;
    child.end_ = std::exchange(end_, info.data);
    child.counts_.insert(counts_.lower_bound(end_), counts_.end());
    counts_.erase(counts_.lower_bound(end_), counts_.end());
    return make_snapshot_source([text = child.save().value_or("")]() mutable { return std::exchange(text, {}); });
  }

 private:
  std::string end_ = "~";
  std::map<std::string, long> counts_;
};

}  // namespace keel::test
