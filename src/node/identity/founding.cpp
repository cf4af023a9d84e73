#include "node/identity/founding.hpp"

#include <algorithm>

#include "keel/wire/envelope.hpp"
#include "node/identity/founding_number.hpp"

namespace keel {

// The level that all members read, as far as they were heard. One that starts later must be as new.
std::uint64_t Founding::draw() const {
  return make_founding(options.raft.seed.drawn,
                       static_cast<std::uint8_t>(std::min(formats.common(), options.founding_format)));
}

void Founding::learn(std::uint64_t founding) {
  if (notebook.notes().founding != 0 || founding == 0) return;
  notebook.edit().founding = founding;
  notebook.write();
}

// A durable state machine or a snapshot may have come past the entry with the founding before the notes had it. That entry is
// then never applied again.
void Founding::recall(Index snapshot) {
  const bool is_passed = std::max(applier.applied(), snapshot) >= founding_index;
  const bool is_in_log = raft.log().first() <= founding_index && founding_index <= raft.log().stable();
  if (notebook.notes().founding != 0 || !is_passed || !is_in_log) return;
  log.read({founding_index, founding_index}, 1, node.completion([this](Result<std::vector<Entry>> found) {
    if (!found || found->empty()) return;  // a leader tells it too
    node.feed([&] { learn(wire::envelope_of(found->front().payload).origin_tag); });
  }));
}

std::uint32_t Founding::level_to_record() const {
  const std::uint32_t founded = level_of_founding(notebook.notes().founding);
  return founded > raft.configurations().current()->format_level && founded <= formats.common() ? founded : 0;
}

// A new cluster takes its first command only when it has the level that it was founded with. Otherwise the machine's rules for
// that command would depend on a race.
bool Founding::is_in_progress() const {
  if (!options.start || has_level_two(raft)) return false;
  const std::uint64_t founding = notebook.notes().founding;
  if (founding == 0) return applier.applied() < founding_index;
  return level_to_record() != 0;
}

bool Founding::is_ahead_of_machine() const {
  if (!options.start) return false;
  const std::uint32_t founded = level_of_founding(notebook.notes().founding);
  if (raft.base_at(applier.position()).configuration->format_level >= founded) return false;
  return is_in_progress() || raft.configurations().current()->format_level >= founded;
}

}  // namespace keel
