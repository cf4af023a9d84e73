// The timers of a snapshot, of a store's values and of an entry, from any bytes. What loads must be saved as it was.
#include <cstdlib>
#include <string>

#include "core/wire/checksum.hpp"
#include "keel/port/snapshot_source.hpp"
#include "runtime/machine/timer_format.hpp"
#include "runtime/machine/timer_table.hpp"

namespace {

using namespace keel;

std::unique_ptr<SnapshotSource> source_of(std::string bytes) {
  return make_snapshot_source([bytes = std::move(bytes)]() mutable { return std::exchange(bytes, {}); });
}

bool loads(const std::shared_ptr<TimerTable>& table, std::unique_ptr<SnapshotSource> source) {
  bool is_loaded = false;
  load_timers(table, std::move(source), [&](const auto& rest) { is_loaded = rest.has_value(); });
  return is_loaded;
}

// A fuzzer would not find the checksum.
std::string with_head(std::string_view body) {
  std::vector<std::byte> head;
  ByteWriter out(head);
  out.bytes(std::as_bytes(std::span(std::string_view("KEELTIM1"))));
  out.put(std::uint64_t{body.size()});
  out.put(wire::checksum_of(head));
  return std::string(reinterpret_cast<const char*>(head.data()), head.size()).append(body);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const auto table = std::make_shared<TimerTable>(true);
  if (loads(table, source_of(with_head(text)))) {
    const auto again = std::make_shared<TimerTable>(true);
    if (!loads(again, with_timers(table, source_of({}))) || again->digest() != table->digest()) std::abort();
  }
  const ByteView bytes = std::as_bytes(std::span(text));
  if (const auto entry = decode_timer_entry(bytes); entry && !std::ranges::equal(encode_timer_entry(*entry), bytes))
    std::abort();

  const std::string name(text.substr(0, text.find('=')));
  const std::string value(text.substr(std::min(size, name.size() + 1)));
  for (const char* prefix : {"timer.", "timer-passed."}) {
    DurableMachine::Values values{{prefix + name, value}};
    if (table->take_values(values) && !values.empty()) std::abort();
  }
  return 0;
}
