#include "node/identity/founding.hpp"

#include <algorithm>

#include "keel/wire/envelope.hpp"
#include "node/identity/founding_number.hpp"
#include "node/identity/history_rank.hpp"
#include "node/identity/proposals.hpp"

namespace keel {

// The highest format level that this node may choose. A member that has not been heard yet must read that level too.
std::uint16_t Founding::automatic_level() const {
  return std::min(formats.common(), options.internal.max_automatic_format);
}

std::uint64_t Founding::draw() const {
  return make_founding(options.raft.seed.drawn, static_cast<std::uint8_t>(automatic_level()));
}

// Version 0.3 refuses a peer whose founding is not exactly its own. So a cluster that has begun with that version keeps
// its provisional founding.
std::uint64_t Founding::tag_of_entry(Index index) const {
  const std::uint64_t own = metadata.notes().founding;
  if (!is_provisional(own)) return index == founding_index ? draw() : 0;
  const bool has_begun = std::ranges::any_of(raft.configurations().current()->members,
                                             [](const Member& member) { return member.directory != Incarnation(); });
  if (index != raft.log().first() || has_begun || formats.common() < format_with_histories) return 0;
  return complete_founding(own, options.raft.seed.drawn);
}

void Founding::observe(const std::vector<Entry>& entries) {
  const std::uint64_t own = metadata.notes().founding;
  if (!is_provisional(own) || entries.empty() || entries.front().index != raft.log().first()) return;
  const Entry& first = entries.front();
  const std::uint64_t tag = wire::envelope_of(first.payload).origin_tag;
  if (first.kind == EntryKind::term_start && have_same_source(tag, own))
    metadata.set_proposal({{first.term, first.index}, tag});
}

void Founding::confirm() {
  if (!is_provisional(metadata.notes().founding) || metadata.awaits_proposal()) return;
  if (const auto proposal = metadata.proposal()) {
    if (raft.commit() >= proposal->entry.index) learn(proposal->founding);
  } else if (leaders_founding_ != 0 && !is_provisional(leaders_founding_)) {
    learn(leaders_founding_);
  } else if (raft.commit() > raft.log().base().index) {
    stays_provisional_ = true;
  }
}

void Founding::learn(std::uint64_t founding) {
  const std::uint64_t own = metadata.notes().founding;
  const bool completes = is_provisional(own) && founding != own && have_same_source(founding, own);
  if (founding == 0 || (own != 0 && !completes)) return;
  metadata.edit().founding = founding;
  metadata.write();
}

// A proposed founding must not be mistaken for the committed one. A node that has entries and no founding does not
// belong to a restored cluster, where it would have begun with a snapshot. A node with a proposal of its own waits
// until the proposal is committed or replaced.
void Founding::learn_from_leader(const PeerMessage& message) {
  const std::uint64_t own = metadata.notes().founding;
  if (own != 0 && (!is_provisional(own) || is_provisional(message.sender.founding))) return;
  const bool is_committed = !may_carry_proposal(message.body) || has_committed_in_this_term() ||
                            (own == 0 && raft.log().last().index > Index(1));
  if (!is_committed) return;
  leaders_founding_ = message.sender.founding;
  if (!metadata.proposal()) learn(leaders_founding_);
}

// A durable state machine or a snapshot may have come past the entry with the founding before the notes had it. That
// entry is then never applied again.
void Founding::recall(Index snapshot) {
  if (is_provisional(metadata.notes().founding)) return recall_proposal();
  const bool is_passed = std::max(applier.applied(), snapshot) >= founding_index;
  const bool is_in_log = raft.log().first() <= founding_index && founding_index <= raft.log().stable();
  if (metadata.notes().founding != 0 || !is_passed || !is_in_log) return;
  is_recalling_ = true;
  log.read({founding_index, founding_index}, 1, node.completion([this](Result<std::vector<Entry>> found) {
    node.feed([&] {
      is_recalling_ = false;
      if (!found || found->empty()) return;  // a leader's messages carry the founding too
      learn(wire::envelope_of(found->front().payload).origin_tag);
    });
  }));
}

void Founding::recall_proposal() {
  const Index first = raft.log().first();
  if (first > raft.log().stable()) return;
  metadata.set_awaits_proposal(true);
  log.read({first, first}, 1, node.completion([this](const Result<std::vector<Entry>>& found) {
    node.feed([&] {
      metadata.set_awaits_proposal(false);
      if (!found) return;  // the entry is repaired later, and a leader tells the founding too
      observe(*found);
      confirm();
    });
  }));
}

// The level is raised in the log, never in the files: the members' logs have different tails, and only Raft knows which
// of them count.
//
// A leader that had not loaded its first state when level 4 came would have to prove that state, and its first commands
// would wait for that. So it first applies an entry of its own term. That may need a command to be skipped, which
// level 1 cannot record. An old cluster therefore gets level 2 without that wait.
std::uint32_t Founding::level_to_record() const {
  if (has_level_two(raft))
    return owes_required_level() && raft.log().has({raft.term(), applier.position()}) ? required_level() : 0;
  if (founded_level() >= format_with_directories) return founded_level();
  return owes_required_level() && !awaits_founding() ? format_with_directories : 0;
}

std::uint32_t Founding::required_level() const {
  return std::max<std::uint32_t>(required_level_,
                                 options.start ? std::min(oldest_served_format, automatic_level()) : 0);
}

bool Founding::owes_required_level() const {
  return raft.role() == RoleName::leader && required_level() > raft.configurations().current()->format_level;
}

bool Founding::awaits_founding() const {
  return metadata.notes().founding == 0 && (is_recalling_ || applier.applied() < founding_index);
}

std::uint64_t Founding::number() const { return is_new() ? 0 : metadata.notes().founding; }

bool Founding::is_final() const {
  const std::uint64_t founding = metadata.notes().founding;
  return founding != 0 && !is_provisional(founding) && !is_in_progress();
}

// A founder with an older release may have been heard only after the first leader drew the founding.
std::uint32_t Founding::founded_level() const {
  return std::min<std::uint32_t>(level_of_founding(metadata.notes().founding), formats.common());
}

// A new cluster takes its first command only when it has the level that it was founded with. Otherwise the machine's
// rules for that command would depend on a race.
bool Founding::is_new() const {
  if (raft.is_start_pending()) return true;
  return options.start && !has_level_two(raft) && (awaits_founding() || founded_level() >= format_with_directories);
}

bool Founding::is_ahead_of_machine() const {
  if (!options.start) return false;
  const std::uint32_t founded = founded_level();
  if (raft.base_at(applier.position()).configuration->format_level >= founded) return false;
  return is_new() || raft.configurations().current()->format_level >= founded;
}

HistoryRecord Founding::history() const {
  const std::uint64_t number = metadata.notes().founding;
  if (number == 0 || (is_provisional(number) && !stays_provisional_) || raft.is_start_pending()) return {};
  const HistoryRecord& recorded = raft.configurations().current()->history;
  HistoryRecord history = recorded.id.number == 0 || recorded.id.number == number ? recorded : HistoryRecord();
  history.id = {number, rank_of(recorded.id, raft.term())};
  return history;
}

// A cluster that was raised to format level 3 does not know when it began. The time of raising would make it newer than
// a cluster that was recovered from it before.
HistoryId Founding::history_to_record(std::uint32_t level) const {
  const HistoryRecord& recorded = raft.configurations().current()->history;
  if (level < format_with_histories || recorded.id.number == metadata.notes().founding) return {};
  HistoryId id = history().id;
  const bool begins_now = recorded != HistoryRecord() || level_of_founding(id.number) >= format_with_histories;
  if (begins_now) id.rank = std::max(id.rank, rank_of_time(node.executor().wall_now()));
  return id;
}

}  // namespace keel
