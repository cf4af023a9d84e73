// RocksDB's message about a damaged block, from any text, and the repair of a table with any damage. The first byte
// selects which. For a table, the second names the keys to keep, and each further three are a position and the bits to
// flip there.
#include <rocksdb/env.h>
#include <rocksdb/sst_file_writer.h>

#include <algorithm>
#include <cstdlib>
#include <span>

#include <fmt/format.h>

#include "replay/accepted.hpp"
#include "stores/rocksdb/table_file.hpp"

namespace {

using namespace keel;
using Pairs = std::map<std::string, std::string>;

constexpr const char* table_path = "/table.sst";
// The footer has no checksum, and RocksDB allocates whatever size it names.
constexpr std::size_t footer_bytes = 53;

void check(bool holds) {
  if (!holds) std::abort();
}

// Each first letter has a block of its own.
Pairs write_table(rocksdb::Options options) {
  options.compression = rocksdb::kNoCompression;
  prepare_for_damage(options);
  rocksdb::SstFileWriter writer({}, options);
  check(writer.Open(table_path).ok());
  Pairs pairs;
  for (char letter = 'a'; letter <= 'h'; ++letter) {
    for (int count = 0; count < 4; ++count)
      pairs[fmt::format("{}{}", letter, count)] = std::string(100, letter);
  }
  for (const auto& [key, value] : pairs)
    check(writer.Put(key, value).ok());
  check(writer.Finish().ok());
  return pairs;
}

std::string read_table(rocksdb::Env& env) {
  std::string bytes;
  check(rocksdb::ReadFileToString(&env, table_path, &bytes).ok());
  return bytes;
}

// A repair that succeeds leaves a file that can be read to its end, has every kept key, and has nothing that was not
// written.
void check_repaired(const rocksdb::Options& options, const Pairs& written, const TableFile::Span& kept) {
  TableFile file(options, table_path);
  Pairs found;
  const auto add = [&](std::string_view key, std::string_view value) { return found.emplace(key, value).second; };
  check(file.open().ok() && file.scan({}, add).ok() && std::ranges::includes(written, found));
  check(std::includes(found.begin(), found.end(), written.lower_bound(kept.begin), written.lower_bound(kept.end)));
}

bool repair_table(std::uint8_t letters, std::span<const std::uint8_t> flips) {
  const std::unique_ptr<rocksdb::Env> env(rocksdb::NewMemEnv(rocksdb::Env::Default()));
  rocksdb::Options options;
  options.env = env.get();
  const Pairs written = write_table(options);
  std::string bytes = read_table(*env);
  for (; flips.size() >= 3; flips = flips.subspan(3)) {
    char& byte = bytes[((flips[0] * 256u) + flips[1]) % (bytes.size() - footer_bytes)];
    byte = static_cast<char>(byte ^ flips[2]);
  }
  check(rocksdb::WriteStringToFile(env.get(), bytes, table_path).ok());

  const auto letter = [](int number) { return std::string(1, static_cast<char>('a' + number)); };
  const TableFile::Span kept{letter(letters % 8), letter((letters % 8) + 1 + (letters / 8 % 8))};
  TableFile file(options, table_path);
  const bool is_repaired = file.open().ok() && file.blank_damaged_blocks({kept}).ok();
  is_repaired ? check_repaired(options, written, kept) : check(read_table(*env) == bytes);
  return is_repaired;
}

bool parse_message(std::span<const std::uint8_t> text) {
  const auto block = block_mismatch_in(rocksdb::Status::Corruption(std::string(text.begin(), text.end())));
  check(!block || block->bytes >= 5);  // the repair writes a trailer
  return block.has_value();
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::span bytes(data, size);
  if (size < 2) return 0;
  fuzz::was_accepted = bytes[0] % 2 == 0 ? repair_table(bytes[1], bytes.subspan(2)) : parse_message(bytes.subspan(1));
  return 0;
}
