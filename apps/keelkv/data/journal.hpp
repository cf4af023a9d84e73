#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace keelkv {

// What the journals of one UndoLog share.
struct JournalWork {
  static constexpr std::uint32_t changes_between_offers = 256;

  // One command may remove a million members, and undoing may bring them back.
  void count_change() {
    if (++changes % changes_between_offers == 0 && offer_break) offer_break();
  }

  std::function<void()> offer_break;  // may throw
  std::uint64_t steps = 0;
  std::uint32_t changes = 0;
};

// Changes of one collection, each as the function that takes it back.
class Journal {
 public:
  explicit Journal(JournalWork& work) : work_(work) {}

  void add(std::move_only_function<void()> inverse) {
    inverses_.push_back(std::move(inverse));
    work_.count_change();
  }
  // A copy that lives as long as the journal, for a name that many changes share.
  [[nodiscard]] std::string_view shared(std::string_view name) {
    const auto found = names_.find(name);
    return found != names_.end() ? *found : *names_.emplace(name).first;
  }
  // Work that shows only while the collection is changed, in the steps of cost.hpp. The script pays for it.
  void count_steps(std::uint64_t steps) { work_.steps += steps; }
  // The collection must be as the last change has left it, and must not be recording.
  void undo() {
    for (; !inverses_.empty(); inverses_.pop_back()) {
      inverses_.back()();
      work_.count_change();
    }
  }

 private:
  JournalWork& work_;
  std::vector<std::move_only_function<void()>> inverses_;
  std::set<std::string, std::less<>> names_;
};

// A collection whose changes can be undone, down to the positions of its elements. While it has a journal, each of its
// functions that changes it must add the inverse. A copy has no journal.
class Journaled {
 public:
  Journaled() = default;
  Journaled(const Journaled&) {}
  Journaled& operator=(const Journaled&) = delete;

  // Null: in none.
  void record_in(Journal* journal) { journal_ = journal; }

 protected:
  ~Journaled() = default;
  [[nodiscard]] Journal* journal() const { return journal_; }

 private:
  Journal* journal_ = nullptr;
};

}  // namespace keelkv
