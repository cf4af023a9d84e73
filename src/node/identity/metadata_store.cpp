#include "node/identity/metadata_store.hpp"

#include <utility>

#include "node/identity/founding_number.hpp"

namespace keel {

MetadataStore::MetadataStore(const MetadataStoreNeeds& needs, Notes notes)
    : MetadataStoreNeeds(needs), peers_(node.cluster(), std::move(notes), options.raft.seed.drawn, options.forget) {}

void MetadataStore::write(Task then) {
  if (!node.runs()) return;  // the calling job may have called user code that stopped the node
  node.steady().end();
  WriteBatch batch;
  batch.notes = encode(peers_.notes());
  log.write(std::move(batch), node.completion([this, then = std::move(then)](Result<void> result) mutable {
    if (!result) return node.store_failed(result.error());
    if (then) then();
    node.wake();
  }));
}

// A leader has the newest configuration, so nobody can know a later one.
void MetadataStore::follow_directories() {
  peers_.follow(raft.configurations().current(), options.raft.id);
  if (raft.role() == RoleName::leader) peers_.forget_successors();
}

// Called before the first entry of this format level is written.
void MetadataStore::note_format_level(std::uint32_t level) {
  if (level >= format_with_directories && !std::exchange(peers_.notes().has_level_two, true)) write();
}

// The node does not wait for the write, because it could answer reads meanwhile.
void MetadataStore::fail_as_contradicted(const ProtocolViolation& violation) {
  const bool may_record = raft.configurations().current()->format_level >= format_with_host_facts;
  if (may_record && !std::exchange(edit().recovery_state.was_contradicted, true)) write();
  node.fail_node({ErrorCode::failed, "Raft safety violation: " + violation.what}, ErrorCode::failed);
}

// The entry that proposes the founding may have been replaced since `set_proposal`.
std::optional<MetadataStore::Proposal> MetadataStore::proposal() const {
  if (proposal_.founding == 0 || !is_provisional(notes().founding) || !raft.log().has(proposal_.entry))
    return std::nullopt;
  return proposal_;
}

}  // namespace keel
