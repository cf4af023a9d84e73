#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "node/commands/commands.hpp"
#include "node/commands/proposer.hpp"
#include "node/identity/messenger.hpp"
#include "node/identity/metadata_store.hpp"
#include "node/members/health.hpp"
#include "node/state/forwards.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/data_gate.hpp"
#include "node/storage/versions.hpp"

namespace keel {

struct SubmitterNeeds {
  Runtime& node;
  const MetadataStore& metadata;
  Messenger& messenger;
  Versions& versions;
  DataGate& gate;
  const Health& health;
  Proposer& proposer;
  const Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// Takes the commands of this node's callers, appends or forwards them, and answers each caller once.
class Submitter : private SubmitterNeeds {
 public:
  explicit Submitter(const SubmitterNeeds& needs) : SubmitterNeeds(needs) {}

  void submit(ByteView bytes, SubmitOptions&& submitted, Completion<Applied>&& done);
  // Like `submit`, but also accepts entries of the kind `hold`, which callers may not submit.
  void submit_own(ByteView bytes, SubmitOptions&& submitted, Completion<Applied>&& done);
  [[nodiscard]] std::optional<Error> check(ByteView bytes, const SubmitOptions& submitted) const;
  void handle_reply(NodeId from, Incarnation directory, const ForwardReply& reply);
  void run();
  [[nodiscard]] std::optional<Instant> next_deadline() const {
    const std::optional<Instant> own = node.deadline_hold().end_of(commands_.next_deadline());
    return forwards_.size() == 0 ? own : earliest(own, forwards_.next_deadline(node.deadline_hold()));
  }
  void follow_settings() { forwards_.set_patience(raft.options().election_timeout); }
  [[nodiscard]] std::size_t waiting() const { return commands_.size() + forwards_.size() + gate.waiting(); }
  // The deadline for a command that has none of its own, and now begins to wait for another node.
  [[nodiscard]] Instant default_deadline() const;

  // The entries up to here are handed to the log store or to peers, so they may be in some log.
  void issued(LogPosition last) { last_issued_ = std::max(last_issued_, last); }
  [[nodiscard]] Context context_of(const Entry& entry, const Envelope& envelope);
  // Call this for each applied entry, in order. `envelope` and `reply` are null if the machine did not see it.
  void applied(LogPosition position, const Envelope* envelope, Reply* reply);
  // False if no caller on this node waits for the reply to that entry.
  [[nodiscard]] bool may_await(const Envelope& envelope) const {
    return envelope.origin == options.raft.id || (envelope.origin == nobody && commands_.size() > 0);
  }
  void leader_replied(std::uint64_t tag, LogPosition position, Reply reply) {
    forwards_.leader_replied(tag, position, std::move(reply));
  }
  // Ends the command with the leader's reply if that has come, and otherwise with an unknown outcome.
  void withhold_own_reply(LogPosition position, const Envelope& envelope);
  // Ends all commands whose replies the leader has sent. Returns the last of their entries.
  [[nodiscard]] Index give_leaders_replies() { return forwards_.give_leaders_replies(node.completions()); }
  // A snapshot replaces the state. Only forwarded commands can still get their replies: see Forwards::end_up_to.
  void state_replaced(Index snapshot, const Error& unknown, bool spares_unconfirmed);
  // Ends the commands that are in no log with `unsent`, and all others with `unknown`.
  void end_all(const Error& unsent, const Error& unknown);

 private:
  void submit_with_data(ByteView bytes, SubmitOptions submitted, Completion<Applied> done);
  [[nodiscard]] std::optional<Error> check_forwarded_bytes(std::size_t bytes) const;
  void forward(ByteView bytes, SubmitOptions submitted, Completion<Applied> done);

  Commands commands_;
  Forwards forwards_{options.raft.seed.drawn, options.raft.election_timeout};
  LogPosition last_issued_ = raft.log().last();
};

}  // namespace keel
