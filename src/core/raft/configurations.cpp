#include "keel/raft/configurations.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/base/try.hpp"

namespace keel {

Configurations::Configurations(const LogBase& base) : genesis_(base.genesis) {
  if (base.configuration != nullptr) known_.push_back({base.position.index, base.configuration});
  in_force_changed();
}

Result<Configurations> Configurations::recover(const Recovered& recovered) {
  Configurations all(recovered.base);
  for (const Entry& entry : recovered.configurations) {
    KEEL_TRY(all.append(entry));
  }
  return all;
}

Result<void> Configurations::append(const Entry& entry) {
  std::shared_ptr<const Configuration> next;
  if (entry.kind == EntryKind::genesis) {
    KEEL_ASSIGN(auto genesis, decode_genesis(entry.payload.bytes()));
    auto shared = std::make_shared<const Genesis>(std::move(genesis));
    next = std::shared_ptr<const Configuration>(shared, &shared->configuration);
    genesis_ = std::move(shared);
  } else {
    KEEL_ASSIGN(auto configuration, decode_configuration(entry.payload.bytes()));
    next = std::make_shared<const Configuration>(std::move(configuration));
  }
  KEEL_ASSERT(known_.empty() || known_.back().index < entry.index, "configuration indexes must ascend");
  known_.push_back({entry.index, std::move(next)});
  in_force_changed();
  return {};
}

void Configurations::append_from(const Configurations& other, Index index) {
  KEEL_ASSERT(known_.empty() || known_.back().index < index, "configuration indexes must ascend");
  known_.push_back({index, other.at(index)});
  in_force_changed();
}

bool Configurations::truncate_from(Index index) {
  const auto gone = std::ranges::lower_bound(known_, index, {}, &Known::index);
  if (gone == known_.end()) return false;
  known_.erase(gone, known_.end());
  in_force_changed();
  return true;
}

void Configurations::forget_before(Index index) {
  if (known_.size() < 2) return;
  const auto after = std::ranges::upper_bound(known_, index, {}, &Known::index);
  if (after - known_.begin() > 1) known_.erase(known_.begin(), std::prev(after));
}

const std::shared_ptr<const Configuration>& Configurations::at(Index index) const {
  const auto after = std::ranges::upper_bound(known_, index, {}, &Known::index);
  KEEL_ASSERT(after != known_.begin(), "the configuration at this index is still known");
  return std::prev(after)->configuration;
}

bool Configurations::operator==(const Configurations& other) const {
  return std::ranges::equal(known_, other.known_, [](const Known& a, const Known& b) {
    return a.index == b.index && *a.configuration == *b.configuration;
  });
}

void Configurations::in_force_changed() {
  cluster_ = known_.empty() ? Cluster() : Cluster(*known_.back().configuration);
}

}  // namespace keel
