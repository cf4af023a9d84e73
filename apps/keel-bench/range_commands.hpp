// Commands that write keys, for ranges and for groups in memory alike.
#pragma once

#include <cstdint>
#include <optional>
#include <random>
#include <string>
#include <string_view>
#include <unordered_map>

#include "keel/replica/groups.hpp"

namespace bench::groups {

// Keys have 16 bytes, and are in the order of their two numbers.
[[nodiscard]] std::string key_of(std::uint64_t group, std::uint64_t number);
[[nodiscard]] keel::KeyRange keys_of(std::uint64_t group);

// Makes commands with random values, which cannot be compressed.
class CommandMaker {
 public:
  static constexpr std::uint64_t filled_bytes_per_key = 1u << 10;  // with the key

  CommandMaker();

  // Writes one key, and has 256 bytes.
  [[nodiscard]] std::string write(std::string_view key);
  // Replaces a value that `fill` has written, and replies with the old one.
  [[nodiscard]] std::string exchange(std::string_view key);
  // Writes so many consecutive keys.
  [[nodiscard]] std::string fill(std::uint64_t group, std::uint64_t first, std::uint64_t count);
  // Erases so many consecutive keys, one by one. Only for ranges.
  [[nodiscard]] static std::string erase(std::uint64_t group, std::uint64_t first, std::uint64_t count);
  // Like `fill`, with empty values.
  [[nodiscard]] static std::string fill_small(std::uint64_t group, std::uint64_t first, std::uint64_t count);
  // Erases all keys of a range at once.
  [[nodiscard]] static std::string erase_all();
  // Writes one key, and erases the first of the range. Only for ranges.
  [[nodiscard]] std::string add_and_take(std::string_view key);
  [[nodiscard]] std::uint64_t number_below(std::uint64_t end) { return random_() % end; }

 private:
  void add_pair(std::string& command, std::string_view key, std::size_t value_bytes);

  std::mt19937_64 random_;
  std::string noise_;
};

// The defaults, except that no range splits by itself.
[[nodiscard]] keel::RangeOptions range_options();

// Runs the same commands on a hash table.
class KeysInMemory final : public keel::SimpleMachine {
 public:
  keel::Reply execute(const keel::Command& command) override;
  [[nodiscard]] std::optional<std::string> save() const override;
  bool load(std::string_view state) override;

 private:
  keel::Reply run(std::string_view command);

  std::unordered_map<std::string, std::string> values_;
};

}  // namespace bench::groups
