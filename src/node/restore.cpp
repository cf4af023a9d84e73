#include "node/restore.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "keel/wire/envelope.hpp"
#include "node/identity/peers.hpp"

namespace keel {

WriteBatch first_write_of_restored(const LogBase& base, std::uint64_t founding, std::uint64_t drawn,
                                   std::uint32_t later_level) {
  KEEL_ASSERT(base.genesis != nullptr && base.configuration != nullptr && founding != 0,
              "a restored log says which cluster it belongs to");
  Notes notes;
  notes.incarnation = Incarnation(drawn == 0 ? 1 : drawn);
  notes.founding = founding;
  notes.has_level_two = std::max(base.configuration->format_level, later_level) >= format_with_directories;
  WriteBatch batch;
  batch.hard_state = HardState{base.position.term, nobody};
  batch.reset_to = base;
  batch.notes = encode(notes);
  return batch;
}

Entry carried_over(const Entry& entry, const Configuration& configuration, std::uint64_t founding) {
  Envelope envelope = wire::envelope_of(entry.payload);
  if (entry.index == founding_index) envelope.origin_tag = founding;
  const bool is_configuration = entry.kind == EntryKind::configuration;
  Entry carried{entry.index, entry.term, entry.kind,
                is_configuration ? encode(configuration) : Payload::copy_of(entry.payload.bytes())};
  wire::set_envelope(carried.payload, envelope);
  return carried;
}

std::string explain_missing(const Recovered& recovered, LogPosition last) {
  const auto notes = decode_notes(recovered.notes);
  if (notes && notes->outdated) return "this is an older copy of the node's data directory: later entries are missing";
  if (notes && notes->differs_at != Index()) return "this node's state was found to differ from the majority's";
  if (notes && notes->joining) return "this node had not caught up since it joined its cluster: entries are missing";
  const LogPosition acknowledged =
      notes ? std::max(recovered.acknowledged, notes->acknowledged) : recovered.acknowledged;
  return acknowledged <= last ? "" : "the end of this node's log is lost: it may have acknowledged later entries";
}

}  // namespace keel
