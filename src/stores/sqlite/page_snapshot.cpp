#include "stores/sqlite/page_snapshot.hpp"

#include <algorithm>
#include <bit>
#include <utility>

namespace keel {
namespace {

// The magic follows four zero bytes, with which no list of statements begins.
constexpr std::uint64_t page_snapshot_magic = 0x31474150'4c45454bULL;  // "KEELPAG1"

enum class RecordKind : std::uint8_t { object = 1, page = 2, end = 3 };

std::string take_text(FieldReader& in) { return std::string(take_sized_text(in)); }

}  // namespace

PageDump::PageDump(const std::filesystem::path& file, PragmaChanges pragmas) {
  if (!db_.open(file, SQLITE_OPEN_READONLY)) return;
  db_.execute("BEGIN");
  objects_ = application_objects(db_);
  FieldWriter out(record_);
  out.put(std::uint32_t{0});
  out.put(page_snapshot_magic);
  out.put(pages_.emplace(db_).page_size());
  out.put(static_cast<std::uint32_t>(db_.number("PRAGMA user_version")));
  out.put(static_cast<std::uint32_t>(db_.number("PRAGMA application_id")));
  out.put(pragmas.changed);
  out.put(pragmas.on);
  write_record();
}

bool PageDump::write_more() {
  if (has_ended_ || !db_.ok()) return false;
  if (!walk_.is_done()) {
    const std::uint32_t number = load_big_endian(walk_.next_link());
    const std::uint64_t overflow_bytes = walk_.next_overflow_bytes();
    walk_.follow();
    write_page(number, overflow_bytes);
  } else if (next_object_ < objects_.size()) {
    write_object(objects_[next_object_++]);
  } else {
    FieldWriter out(record_);
    out.put(std::to_underlying(RecordKind::end));
    out.put(checksum_);
    write_record();
    has_ended_ = true;
  }
  return true;
}

void PageDump::write_object(const SchemaObject& object) {
  FieldWriter out(record_);
  out.put(std::to_underlying(RecordKind::object));
  out.put(object.rowid);
  out.put(static_cast<std::uint8_t>(object.root_page != 0));
  for (const std::string* const text : {&object.type, &object.name, &object.table, &object.sql})
    out.sized_text(*text);
  write_record();
  if (object.root_page != 0) write_page(object.root_page, 0);
}

// Unused bytes are cleared, because the page may have belonged to the log before.
void PageDump::write_page(std::uint32_t number, std::uint64_t overflow_bytes) {
  std::vector<std::byte> page = pages_->read(number);
  const std::optional<PageLayout> layout = layout_of(page, overflow_bytes);
  const bool has_cycle = ++pages_written_ > pages_->page_count();
  if (!layout || has_cycle || (!layout->links.empty() && !walk_.descend({number, page, layout->links}))) {
    db_.check_code(SQLITE_CORRUPT);
    return;
  }
  for (const PageLink& link : layout->links)
    std::ranges::fill(std::span(page).subspan(link.offset, sizeof number), std::byte{0});
  for (const PageRange& range : layout->unused)
    std::fill(page.begin() + range.begin, page.begin() + range.end, std::byte{0});
  const PageRange gap = layout->unused.front();
  FieldWriter out(record_);
  out.put(std::to_underlying(RecordKind::page));
  out.put(gap.begin);
  out.bytes(ByteView(page).first(gap.begin));
  out.bytes(ByteView(page).subspan(gap.end));
  write_record();
}

void PageDump::write_record() {
  add_record([this](FieldWriter& out) { out.bytes(record_); });
  checksum_ = wire::checksum_of(record_, checksum_);
  record_.clear();
}

bool PageLoad::begins_with(ByteView record) {
  FieldReader in(record);
  return in.take<std::uint32_t>() == 0 && in.take<std::uint64_t>() == page_snapshot_magic;
}

Result<void> PageLoad::take(ByteView record) {
  FieldReader in(record);
  const bool is_within_tree = awaits_root_ || !walk_.is_done();
  if (head_.page_size == 0) {
    in.require(begins_with(record));
    take_head(in);
  } else if (const auto kind = static_cast<RecordKind>(in.take<std::uint8_t>()); is_within_tree) {
    in.require(kind == RecordKind::page);
    take_page(in);
  } else if (kind == RecordKind::object && !is_complete_) {
    take_object(in);
  } else {
    in.require(kind == RecordKind::end && !is_complete_ && in.take<std::uint64_t>() == checksum_);
    is_complete_ = in.ok();
  }
  checksum_ = wire::checksum_of(record, checksum_);
  if (in.ok() && in.left() == 0) return {};
  return fail(ErrorCode::corrupt, "the snapshot's pages are malformed, or do not match their checksum");
}

void PageLoad::take_head(FieldReader& in) {
  in.bytes(sizeof(std::uint32_t) + sizeof page_snapshot_magic);
  const auto page_size = in.take<std::uint32_t>();
  in.require(std::has_single_bit(page_size) && page_size >= 512 && page_size <= 65536);
  if (!in.ok()) return;
  head_ = {page_size,
           in.take<std::uint32_t>(),
           in.take<std::uint32_t>(),
           {in.take<std::uint32_t>(), in.take<std::uint32_t>()}};
}

void PageLoad::take_object(FieldReader& in) {
  const auto rowid = in.take<std::uint64_t>();
  awaits_root_ = in.flag();
  objects_.push_back({rowid, take_text(in), take_text(in), take_text(in), 0, take_text(in)});
  in.require(!is_keel_table(objects_.back().table.c_str()));
}

// A page is written once it has the numbers of all pages to which it links.
void PageLoad::take_page(FieldReader& in) {
  const ByteView before_gap = in.bytes(in.take<std::uint32_t>());
  const ByteView after_gap = in.bytes(in.left());
  in.require(before_gap.size() + after_gap.size() <= head_.page_size);
  if (!in.ok()) return;
  std::vector<std::byte> page(head_.page_size);
  std::ranges::copy(before_gap, page.begin());
  std::ranges::copy_backward(after_gap, page.end());
  std::optional<PageLayout> layout = layout_of(page, walk_.next_overflow_bytes());
  if (!layout) return in.require(false);

  const std::uint32_t number = sink_.allocate();
  if (std::exchange(awaits_root_, false)) {
    objects_.back().root_page = number;
  } else {
    store_big_endian(walk_.next_link(), number);
    if (const auto parent = walk_.follow()) sink_.write(parent->number, parent->page);
  }
  if (layout->links.empty()) return sink_.write(number, page);
  in.require(walk_.descend({number, std::move(page), std::move(layout->links)}));
}

}  // namespace keel
