#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

namespace keelkv {

// The scripts that a limit has stopped lately. When a light script begins to loop, hundreds of its calls can be in
// the log already, and each would hold up the cluster for seconds. So its further calls get few steps for a while.
// This is replicated state, from version 4 of the state machine on. Times are the log's, in milliseconds.
class RunawayScripts {
 public:
  static constexpr std::uint64_t reduced_steps = 8'000'000;
  static constexpr std::int64_t remembered_for = 60'000;

  // A long call that could take `steps` was stopped. Does nothing if those are no more than `reduced_steps`.
  void add(std::string_view name, std::uint64_t steps, std::int64_t now);
  void forget_old(std::int64_t now);
  // False for a call that may take more steps than those that were too few, so that raising the limit helps at once.
  [[nodiscard]] bool is_reduced(std::string_view name, std::uint64_t steps) const;

  [[nodiscard]] bool empty() const { return scripts_.empty(); }
  // 0 if empty.
  [[nodiscard]] std::uint64_t hash() const;
  // Appends a snapshot record for each script.
  void append_records(std::string& out) const;
  // Adds the script of such a record, after its kind. False if the record is invalid or repeats a script.
  [[nodiscard]] bool restore(std::string_view record);

 private:
  struct Failure {
    std::uint64_t steps = 0;
    std::int64_t time = 0;
  };

  // Few, because each has taken seconds.
  std::map<std::string, Failure, std::less<>> scripts_;
};

}  // namespace keelkv
