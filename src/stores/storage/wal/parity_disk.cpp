#include "stores/storage/wal/parity_disk.hpp"

#include <algorithm>
#include <cstring>

#include "core/base/assert.hpp"
#include "core/base/try.hpp"
#include "stores/storage/disk/bad_sectors.hpp"
#include "stores/storage/disk/posix_io.hpp"

namespace keel {
namespace {

constexpr std::uint64_t searched_at_once = 256u << 10;
constexpr std::size_t max_patches = 8 * parity_columns;  // of one segment

}  // namespace

void ReadRepair::set_trailer(std::uint64_t sequence, DiskBuffer trailer) {
  Known& known = segments_[sequence];
  known.trailer = std::move(trailer);
  known.is_hopeless = false;
}

void ReadRepair::read(File& file, std::uint64_t offset, std::size_t size, Completion<BlockPtr> done) {
  const auto known = segments_.find(segment_sequence(file.name()).value_or(0));
  auto patch_up = [offset, patches = known == segments_.end() ? std::vector<Patch>() : known->second.patches,
                   done = std::move(done)](Result<BlockPtr> block, const BadSectors&) mutable {
    for (const Patch& patch : patches) {
      if (block) apply_patch(patch, offset, {(*block)->data(), (*block)->size()});
    }
    done(std::move(block));
  };
  const auto exists = [weak = weak_from_this()] { return !weak.expired(); };
  read_past_bad_sectors(disk_, file, offset, size, exists, std::move(patch_up));
}

void ReadRepair::restore(std::shared_ptr<File> file, Task then) {
  const auto known = segments_.find(segment_sequence(file->name()).value_or(0));
  if (known == segments_.end() || known->second.is_hopeless || known->second.patches.size() >= max_patches)
    return then();
  if (const auto same = std::ranges::find(searches_, file, &Search::file); same != searches_.end())
    return same->waiters.push_back(std::move(then));
  searches_.push_back({std::move(file), decode_trailer(known->second.trailer.bytes).value_or(Trailer())});
  searches_.back().waiters.push_back(std::move(then));
  if (searches_.size() == 1) read_next();
}

void ReadRepair::read_next() {
  const Search& search = searches_.front();
  const std::uint64_t offset = search.sectors ? search.sectors->offset() : search.found.end();
  const std::size_t size = std::min(searched_at_once, search.stored.end - offset);
  read(*search.file, offset, size, [weak = weak_from_this(), file = search.file, size](const Result<BlockPtr>& block) {
    const auto self = weak.lock();
    if (self == nullptr) return;
    block && (*block)->size() == size ? self->take({(*block)->data(), size}) : self->finish({}, !block);
  });
}

void ReadRepair::take(ByteView bytes) {
  Search& search = searches_.front();
  std::optional<SectorSearch>& sectors = search.sectors;
  sectors ? sectors->add(bytes) : search.found.add(bytes);
  if (!sectors && search.found.end() == search.stored.end) sectors.emplace(search.stored, search.found);
  if (sectors && (sectors->is_complete() || sectors->offset() == search.stored.end)) return finish(sectors->patches());
  read_next();
}

// Each column has its own checksum, so its patch is right even if another column has too much damage.
void ReadRepair::finish(const std::vector<Patch>& patches, bool has_disk_failed) {
  Search& search = searches_.front();
  if (const auto known = segments_.find(search.stored.sequence); known != segments_.end()) {
    known->second.is_hopeless = patches.empty() && !has_disk_failed;
    for (const Patch& patch : patches)
      report_(search.file->name(), known->second.patches.emplace_back(patch));
  }
  std::vector<Task> waiters = std::move(search.waiters);
  searches_.pop_front();
  if (!searches_.empty()) read_next();
  for (Task& waiter : waiters)
    waiter();
}

namespace {

std::vector<std::byte> encode_as_recycled(SegmentHeader header) {
  header.recycled = true;
  return encode(header);
}

DiskBuffer buffer_with(ByteView bytes) {
  const Payload copy = Payload::copy_of(bytes);
  return {copy.bytes(), copy};
}

DiskBuffer buffer_with(const Trailer& trailer) {
  Payload bytes = Payload::with_size(trailer_bytes);
  encode(trailer, bytes.mutable_bytes());
  return {bytes.bytes(), bytes};
}

}  // namespace

Result<void> ParityDisk::restore(SealedSegments sealed, ByteView spare) {
  KEEL_TRY(lock());
  KEEL_ASSIGN(const auto names, list());
  for (const std::string& name : names) {
    if (name.starts_with(parity_file_prefix)) {
      const std::string segment = name.substr(parity_file_prefix.size());
      with_parity_file_.insert(segment);
      if (!std::ranges::binary_search(names, segment)) forget(segment);
    }
    // Once the log is open, it may be making or removing files.
    const auto sequence = segment_sequence(name);
    if (!sequence || open_.contains(name) || (last_segment() != 0 && *sequence > last_segment())) continue;
    if (auto done = restore_segment(name, sealed, spare); !done && done.error().code != ErrorCode::not_found)
      return done;
  }
  return {};
}

// The log would take a trailer for the rest of a torn write, and close the segment at each start. So `read_now` shows
// zeros in place of the trailer.
Result<void> ParityDisk::restore_segment(const std::string& name, SealedSegments sealed, ByteView spare) {
  KEEL_ASSIGN(const auto file, open(name));
  KEEL_ASSIGN(const auto found, check_parity(disk_, *file, sealed, spare));
  for (const Patch& patch : found.restored) {
    KEEL_TRY(overwrite(*file, patch));
    note_restored(name, patch);
    if (patch.bytes.size() < bad_sector_bytes) continue;
    // A bad sector may take the write, and still be unreadable.
    shown_[name].push_back(patch);
    const ByteView records =
        ByteView(patch.bytes).first(std::min<std::uint64_t>(bad_sector_bytes, found.trailer->end - patch.offset));
    reads_->add_patch(found.trailer->sequence, {patch.offset, {records.begin(), records.end()}});
  }
  if (const auto at = found.trailer_at) shown_[name].push_back({*at, std::vector<std::byte>(trailer_bytes)});
  checked_[name] = found;
  return {};
}

void ParityDisk::note_restored(const std::string& name, const Patch& patch) {
  const bool continues = !restored_.empty() && restored_.back().file == name &&
                         restored_.back().offset + restored_.back().bytes == patch.offset;
  if (!continues) restored_.push_back({name, patch.offset, 0});
  restored_.back().bytes += patch.bytes.size();
}

// Writes the whole block around the patch, because a partial write may put zeros into the rest of its block.
Result<void> ParityDisk::overwrite(File& file, const Patch& patch) {
  if (patch.bytes.size() == parity_bytes) return write_now(file, patch.offset, patch.bytes);
  const std::uint64_t offset = patch.offset / parity_bytes * parity_bytes;
  KEEL_ASSIGN(auto block, read_now(file, offset, parity_bytes));
  apply_patch(patch, offset, block);
  return write_now(file, offset, block);
}

// A missing trailer goes to a file of its own: the segment may have no room, or the evidence of a torn write in that
// place.
Result<void> ParityDisk::protect(const Segment& segment, bool is_open) {
  File& file = *segment.file;
  ParityCheck found = std::move(checked_[file.name()]);
  checked_.erase(file.name());
  durable_->segment = std::max(durable_->segment, segment.sequence());
  if (is_open && !segment.header.recycled) {
    KEEL_TRY(overwrite(file, {0, encode_as_recycled(segment.header)}));
    shown_.erase(file.name());
    reads_->forget(segment.sequence());
    found = {};
  }
  const bool is_protected = found.protected_end == segment.records_end;
  if (found.trailer) reads_->set_trailer(segment.sequence(), buffer_with(*found.trailer));
  if (is_protected && !is_open) return shown_.erase(file.name()), Result<void>();
  SegmentParity parity = is_protected ? found.parity.value_or(SegmentParity()) : SegmentParity();
  FileReader reader(*this, file, segment.records_end);
  KEEL_TRY(parity.read_until(reader, segment.records_end));
  shown_.erase(file.name());
  if (!reader.bad_sectors().empty()) {  // parity would later put the rubbish in place of a sector that works again
    return is_open ? fail(ErrorCode::io, file.name() + ": the disk cannot read a sector") : Result<void>();
  }
  if (is_open) open_[file.name()] = {segment.header, parity};
  if (is_protected) return {};
  const DiskBuffer trailer = buffer_with(parity.trailer(segment.header.salt, segment.sequence()));
  reads_->set_trailer(segment.sequence(), trailer);
  return write_parity_file(segment.sequence(), trailer.bytes);
}

// A full disk must not keep the log from opening.
Result<void> ParityDisk::write_parity_file(std::uint64_t sequence, ByteView trailer) {
  with_parity_file_.insert(segment_name(sequence));
  const auto written = replace_now(parity_file_name(sequence), trailer);
  return !written && written.error().code == ErrorCode::overloaded ? Result<void>() : written;
}

// A bad sector fails the read, unless a patch covers all of it.
Result<std::vector<std::byte>> ParityDisk::read_now(File& file, std::uint64_t offset, std::size_t size) {
  const auto patches = shown_.find(file.name());
  if (patches == shown_.end()) return disk_.read_now(file, offset, size);
  BadSectors bad;
  KEEL_ASSIGN(auto bytes, read_past_bad_sectors(disk_, file, offset, size, &bad));
  for (const Patch& patch : patches->second) {
    apply_patch(patch, offset, bytes);
    if (patch.bytes.size() >= bad_sector_bytes) bad.erase(patch.offset);
  }
  if (!bad.empty()) return file_error("read", file.name(), EIO);
  return bytes;
}

Result<void> ParityDisk::write_now(File& file, std::uint64_t offset, ByteView bytes) {
  if (writes_ == Writes::real) return disk_.write_now(file, offset, bytes);
  if (segment_sequence(file.name())) shown_[file.name()].push_back({offset, {bytes.begin(), bytes.end()}});
  return {};
}

// A segment gets a header, then records, and last a footer, which ends where the file ends.
void ParityDisk::write_sync(File& file, std::uint64_t offset, std::vector<DiskBuffer> buffers, Completion<void> done) {
  if (offset == 0 && segment_sequence(file.name())) {
    const SegmentHeader header = decode_segment_header(buffers.front().bytes).value();
    open_[file.name()] = {header};
    buffers = {buffer_with(encode_as_recycled(header))};
  }
  if (const auto segment = open_.find(file.name()); segment != open_.end()) {
    if (offset + buffers.front().bytes.size() != segment->second.header.size) {
      KEEL_ASSERT(offset == segment->second.parity.end(), "a segment with parity is only appended to");
      return append(file, segment->second, std::move(buffers), std::move(done));
    }
    open_.erase(segment);
  }
  disk_.write_sync(file, offset, std::move(buffers), std::move(done));
}

// The write begins with its whole first block, which the disk would otherwise have to read.
void ParityDisk::append(File& file, OpenSegment& segment, std::vector<DiskBuffer> buffers, Completion<void> done) {
  auto& [header, parity] = segment;
  DiskBuffer before = buffer_with(parity.last_block());
  const std::uint64_t offset = parity.end() - before.bytes.size();
  for (const DiskBuffer& buffer : buffers)
    parity.add(buffer.bytes);
  if (!before.bytes.empty()) buffers.insert(buffers.begin(), std::move(before));

  const std::size_t padding = trailer_offset(parity.end()) - parity.end();
  Payload after = Payload::with_size(padding + trailer_bytes);
  std::memset(after.mutable_bytes().data(), 0, padding);
  encode(parity.trailer(header.salt, header.sequence), after.mutable_bytes().subspan(padding));
  buffers.push_back({after.bytes(), after});
  disk_.write_sync(file, offset, std::move(buffers),
                   [durable = durable_, weak = std::weak_ptr(reads_), after, sequence = header.sequence,
                    is_record = parity.end() > segment_prefix, done = std::move(done)](Result<void> written) mutable {
                     if (written && is_record) durable->trailer = {after.bytes().last(trailer_bytes), after};
                     if (const auto reads = weak.lock(); reads && written && is_record)
                       reads->set_trailer(sequence, durable->trailer);
                     if (written) durable->segment = std::max(durable->segment, sequence);
                     done(std::move(written));
                   });
}

void ParityDisk::rename(File& file, std::string to, Completion<void> done) {
  forget(file.name());
  disk_.rename(file, std::move(to), std::move(done));
}

void ParityDisk::remove(std::string name, Completion<void> done) {
  forget(name);
  disk_.remove(std::move(name), std::move(done));
}

void ParityDisk::forget(const std::string& name) {
  reads_->forget(segment_sequence(name).value_or(0));
  checked_.erase(name);
  shown_.erase(name);
  open_.erase(name);
  if (with_parity_file_.erase(name) > 0)
    disk_.remove(std::string(parity_file_prefix) + name, [](const Result<void>&) {});
}

}  // namespace keel
