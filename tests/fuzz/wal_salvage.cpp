// A data directory with arbitrary bytes, as in wal.cpp: what is salvaged from it is a run of consecutive entries.
#include "stores/storage/wal/wal_salvage.hpp"

#include "wal_fuzz.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace keel;
  static const sim::SimMedia good = fuzz::good_directory();
  if (size == 0) return 0;
  const fuzz::Input rest(data + 1, size - 1);
  const bool changes = (data[0] & 1) != 0;
  sim::SimMedia media = changes ? good.copy(1) : sim::SimMedia(1);
  changes ? fuzz::change(media, rest) : fuzz::put_files(media, rest);
  if ((data[0] & 2) != 0) fuzz::fix_checksums(media);

  fuzz::Process process(media);
  auto salvage = LogSalvage::open(process.disk, fuzz::identity);
  KEEL_ASSERT(salvage, "damage is no error");
  for (LogPosition at : {LogPosition{Term(1), Index(1)}, LogPosition{Term(2), Index(12)}}) {
    const Index end = salvage->last_after(at).index;
    while (at.index < end) {
      const auto entries = salvage->read({at.index.next(), end}, 1000);
      if (!entries) break;
      for (const Entry& entry : *entries) {
        KEEL_ASSERT(entry.index == at.index.next() && entry.term >= at.term, "each entry continues the one before");
        at = {entry.term, entry.index};
      }
    }
  }
  return 0;
}
