#include "stores/storage/wal/read_repair.hpp"

#include <algorithm>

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
  if (known == segments_.end() || known->second.patches.empty()) return disk_.read(file, offset, size, std::move(done));
  disk_.read(file, offset, size,
             [offset, patches = known->second.patches, done = std::move(done)](Result<BlockPtr> block) mutable {
               for (const Patch& patch : patches) {
                 if (block) apply_patch(patch, offset, {(*block)->data(), (*block)->size()});
               }
               done(std::move(block));
             });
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
    block && (*block)->size() == size ? self->take({(*block)->data(), size}) : self->finish({});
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
void ReadRepair::finish(const std::vector<Patch>& patches) {
  Search& search = searches_.front();
  if (const auto known = segments_.find(search.stored.sequence); known != segments_.end()) {
    known->second.is_hopeless = patches.empty();
    for (const Patch& patch : patches)
      report_(search.file->name(), known->second.patches.emplace_back(patch));
  }
  std::vector<Task> waiters = std::move(search.waiters);
  searches_.pop_front();
  if (!searches_.empty()) read_next();
  for (Task& waiter : waiters)
    waiter();
}

}  // namespace keel
