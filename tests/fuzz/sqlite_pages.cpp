// Loads a snapshot of SQLite's pages from arbitrary bytes.
#include <set>

#include "core/base/assert.hpp"
#include "stores/sqlite/page_snapshot.hpp"

namespace {

class CheckedSink final : public keel::PageSink {
 public:
  std::uint32_t allocate() override { return ++allocated_; }
  void write(std::uint32_t number, keel::ByteView) override {
    KEEL_ASSERT(number >= 1 && number <= allocated_ && written_.insert(number).second, "each page is written once");
  }
  [[nodiscard]] bool has_all() const { return written_.size() == allocated_; }

 private:
  std::uint32_t allocated_ = 0;
  std::set<std::uint32_t> written_;
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  keel::FieldReader in(std::as_bytes(std::span(data, size)));
  CheckedSink sink;
  keel::PageLoad load(sink);
  while (in.left() > 0 && in.ok()) {
    if (!load.take(in.bytes(in.take<std::uint32_t>()))) return 0;
  }
  KEEL_ASSERT(!load.is_complete() || sink.has_all(), "a complete snapshot has all its pages");
  return 0;
}
