// A command is a letter, and then pairs: a key, the length of the value in two bytes, and the value.
#include "keel-bench/range_commands.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "keel-bench/slow_disk.hpp"
#include "keel/rocksdb/rocksdb_ranges.hpp"

namespace bench::groups {
namespace {

constexpr char writes_pairs = 'w';
constexpr char exchanges_pairs = 'x';
constexpr char erases_pairs = 'e';
constexpr char erases_range = 'r';
constexpr char takes_first_pair = 't';
constexpr std::size_t pair_key_bytes = 16;
constexpr std::size_t pair_head_bytes = pair_key_bytes + 2;
constexpr std::size_t small_value_bytes = 256 - 1 - pair_head_bytes;
constexpr std::size_t noise_bytes = 4u << 20;  // much more than a block that RocksDB compresses

void append_pair(std::string& command, std::string_view key, std::string_view value) {
  command += key;
  command += static_cast<char>(value.size() >> 8);
  command += static_cast<char>(value.size());
  command += value;
}

void for_each_pair(std::string_view command, const auto& visit) {
  for (std::size_t at = 1; at + pair_head_bytes <= command.size();) {
    const auto byte = [&](std::size_t offset) -> std::size_t {
      return static_cast<unsigned char>(command[at + offset]);
    };
    const std::size_t length = byte(pair_key_bytes) << 8 | byte(pair_key_bytes + 1);
    visit(command.substr(at, pair_key_bytes), command.substr(at + pair_head_bytes, length));
    at += pair_head_bytes + length;
  }
}

}  // namespace

std::string key_of(std::uint64_t group, std::uint64_t number) { return fmt::format("{:06}{:010}", group, number); }

keel::KeyRange keys_of(std::uint64_t group) { return {key_of(group, 0), key_of(group + 1, 0)}; }

CommandMaker::CommandMaker() : random_(std::random_device()()), noise_(noise_bytes, '\0') {
  std::ranges::generate(noise_, [this] { return static_cast<char>(random_()); });
}

void CommandMaker::add_pair(std::string& command, std::string_view key, std::size_t value_bytes) {
  append_pair(command, key, std::string_view(noise_).substr(number_below(noise_bytes - value_bytes), value_bytes));
}

std::string CommandMaker::write(std::string_view key) {
  std::string command(1, writes_pairs);
  command.reserve(1 + pair_head_bytes + small_value_bytes);
  add_pair(command, key, small_value_bytes);
  return command;
}

std::string CommandMaker::exchange(std::string_view key) {
  std::string command(1, exchanges_pairs);
  add_pair(command, key, filled_bytes_per_key - pair_key_bytes);
  return command;
}

std::string CommandMaker::fill(std::uint64_t group, std::uint64_t first, std::uint64_t count) {
  std::string command(1, writes_pairs);
  command.reserve(1 + (count * (filled_bytes_per_key + 2)));
  for (std::uint64_t number = first; number < first + count; ++number)
    add_pair(command, key_of(group, number), filled_bytes_per_key - pair_key_bytes);
  return command;
}

std::string CommandMaker::erase(std::uint64_t group, std::uint64_t first, std::uint64_t count) {
  std::string command(1, erases_pairs);
  for (std::uint64_t number = first; number < first + count; ++number)
    append_pair(command, key_of(group, number), {});
  return command;
}

std::string CommandMaker::fill_small(std::uint64_t group, std::uint64_t first, std::uint64_t count) {
  std::string command = erase(group, first, count);
  command.front() = writes_pairs;
  return command;
}

std::string CommandMaker::erase_all() { return {erases_range}; }

std::string CommandMaker::add_and_take(std::string_view key) {
  std::string command = write(key);
  command.front() = takes_first_pair;
  return command;
}

keel::RangeOptions range_options() {
  const auto execute = [](keel::RangeBatch& batch, const keel::Command& command) {
    keel::Reply reply;
    for_each_pair(command.text(), [&](std::string_view key, std::string_view value) {
      if (command.text().front() == exchanges_pairs) reply = batch.get(key).value_or("");
      command.text().front() == erases_pairs ? batch.erase(key) : batch.put(key, value);
    });
    if (command.text().front() == erases_range) batch.erase_range(batch.range().begin, batch.range().end);
    if (command.text().front() == takes_first_pair) batch.erase(batch.scan(batch.range().begin, "", 1).at(0).first);
    return reply;
  };
  return {.database = keel::rocksdb_ranges(allow_slow_reads),
          .execute = execute,
          .split_bytes = 0,
          .overlapping_calls = true};
}

keel::Reply KeysInMemory::execute(const keel::Command& command) { return run(command.text()); }

keel::Reply KeysInMemory::run(std::string_view command) {
  keel::Reply reply;
  for_each_pair(command, [&](std::string_view key, std::string_view value) {
    std::string& stored = values_[std::string(key)];
    if (command.front() == exchanges_pairs) reply = stored;
    stored = value;
  });
  return reply;
}

// In the order of the keys, because replicas compare their snapshots.
std::optional<std::string> KeysInMemory::save() const {
  std::vector<std::pair<std::string_view, std::string_view>> pairs(values_.begin(), values_.end());
  std::ranges::sort(pairs);
  std::string state(1, writes_pairs);
  for (const auto& [key, value] : pairs)
    append_pair(state, key, value);
  return state;
}

bool KeysInMemory::load(std::string_view state) {
  values_.clear();
  run(state);
  return true;
}

}  // namespace bench::groups
