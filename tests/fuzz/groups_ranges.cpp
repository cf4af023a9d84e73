// A host's database of ranges, and the snapshot of a range, from any bytes. The first byte selects which. A database is
// keys and values, each after a byte with its size. What loads must survive a dump and a load, and its removal.
#include <cstdlib>

#include "core/base/byte_text.hpp"
#include "hosts/ranges/range_snapshot.hpp"
#include "replay/accepted.hpp"
#include "sim/groups/sim_ranges.hpp"

namespace {

using namespace keel;
using namespace keel::multi;

void check(bool holds) {
  if (!holds) std::abort();
}

template <class Value>
void check_stored(std::string_view bytes) {
  if (const auto value = decode_stored<Value>(bytes)) check(encode_stored(*value) == bytes);
}

std::string take_sized(std::string_view& bytes) {
  if (bytes.empty()) return {};
  const std::string_view taken = bytes.substr(1, static_cast<unsigned char>(bytes.front()));
  bytes.remove_prefix(1 + taken.size());
  return std::string(taken);
}

template <class Pass>
auto run_pass(const std::shared_ptr<RangeTable>& table, const RangeRecord& record) {
  Pass pass(std::make_unique<RangeWalk>(table, record));
  while (true) {
    if (const auto result = pass.step().value()) return *result;
  }
}

// The copy goes to a database of its own, where no stray keys can be in its space.
void check_copy(const std::shared_ptr<RangeTable>& table, const RangeRecord& record) {
  sim::SimRanges files(1);
  const auto other = std::make_shared<RangeTable>(files.opener()({.directory = {}, .may_create = true}).value());
  RangeDump dump(std::make_unique<RangeWalk>(table, record));
  RangeLoad load(other);
  check(load.begin().has_value());
  Result<void> taken;
  for (auto piece = dump.next(50).value(); !piece.empty() && taken; piece = dump.next(50).value())
    taken = load.take(piece);
  check(taken && load.end() && load.range() == record.range);
  check(run_pass<RangeDigest>(other, {record.since, load.staging().space(), load.range()}) ==
        run_pass<RangeDigest>(table, record));
  const std::string middle = run_pass<RangeMeasure>(table, record).middle;
  check(middle.empty() || (middle > record.range.begin && record.range.contains(middle)));
}

bool load_database(sim::SimRanges& files, const std::shared_ptr<RangeTable>& table, std::string_view bytes) {
  while (!bytes.empty()) {
    const std::string key = take_sized(bytes);
    const std::string value = take_sized(bytes);
    check_stored<RangeRecord>(value);
    check_stored<RangeProgress>(value);
    check_stored<RangeIdentity>(value);
    check_stored<RangeDatabase::Span>(value);
    files.overwrite(key, value);
  }
  if (!table->load()) return false;
  for (const auto& [group, since] : table->replicas()) {
    check_copy(table, table->take_found(group, since).value().record);
    check(table->remove(group, since).has_value());
  }
  check(table->sweep(false) && table->replicas().empty());
  return true;
}

bool load_snapshot(const std::shared_ptr<RangeTable>& table, ByteView bytes, std::size_t first_piece) {
  const std::optional<KeyRange> named = range_in_snapshot(bytes.first(std::min(bytes.size(), range_head_bytes)));
  RangeLoad load(table);
  first_piece = std::min(first_piece, bytes.size());
  if (!load.begin() || !load.take(bytes.first(first_piece)) || !load.take(bytes.subspan(first_piece)) || !load.end())
    return false;
  check(named == load.range());
  check_copy(table, {Index(1), load.staging().space(), load.range()});
  return true;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) return 0;
  const ByteView bytes = std::as_bytes(std::span(data + 1, size - 1));
  const Result<Reply> reply = decode_range_reply(Reply(as_text(bytes)));
  if (reply && !bytes.empty()) check(encode_range_reply(reply) == as_text(bytes));
  sim::SimRanges files(1);
  const auto table = std::make_shared<RangeTable>(files.opener()({.directory = {}, .may_create = true}).value());
  fuzz::was_accepted =
      data[0] % 2 == 0 ? load_database(files, table, as_text(bytes)) : load_snapshot(table, bytes, data[0] / 2);
  return 0;
}
