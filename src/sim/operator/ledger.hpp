#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "keel/follow.hpp"
#include "keel/node/node.hpp"
#include "sim/operator/journal.hpp"

namespace keel::sim {

// From this text on, a reply may differ between nodes.
inline constexpr std::string_view reply_padding = " \x01padding";

// The history of a cluster, against which every server and every answer is checked. Commands carry their number (see
// `mark`).
//
// All servers apply the same commands, and no read is older than an answer that came before it. Together that is
// linearizability, for any state machine.
class Ledger {
 public:
  explicit Ledger(Journal& journal) : journal_(journal) {}
  // Which numbers of a new cluster are higher than all that the old cluster has used.
  enum class Raised : std::uint8_t { nothing, terms, terms_and_indexes };
  // The ledger of a cluster that is restored or recovered from this cluster's state at `index`.
  [[nodiscard]] Ledger continued_from(Index index, Raised raised) const;
  // New commands must be above all that `other` has, although this cluster was not made from its data.
  void stay_above(const Ledger& other);
  [[nodiscard]] bool has_same_command(const Ledger& other, Index index) const;

  // Reports from servers. `who` names the server; `after` is the index that its state machine had reached.
  void applied(std::string_view who, Index after, const Command& command, std::string_view reply);
  // A store has committed the command, but its process ended before the reply came. Other servers may know the reply.
  void applied_without_reply(const Command& command, bool is_executed);
  void reached(std::string_view who, Index index, StateDigest digest);
  void leads(std::string_view who, Term term);
  // Call this when a restore is repeated, because the second attempt uses the same terms again.
  void forget_leaders() { leaders_.clear(); }

  // The command is submitted now, in the session whose first command was `first`.
  void submitted(std::uint64_t number, std::uint64_t first) { turns_[number] = {first, turns_.size() + 1}; }
  // What users are told. `earlier`: `answered()` when the read began.
  void told(std::uint64_t number, const Result<Applied>& result);
  void read(Index index, Index earlier);
  // A consumer has received `batch`, which must hold exactly the commands executed in [from, next).
  void followed(Index from, Index next, const FollowedBatch& batch);
  // A consumer has received a piece of the snapshot at this index.
  void read_piece(Index snapshot, SimTime now) { last_pieces_[snapshot] = now; }
  [[nodiscard]] bool was_read_since(Index snapshot, SimTime since) const {
    return last_pieces_.contains(snapshot) && last_pieces_.at(snapshot) >= since;
  }

  // The latest command that some user knows to be applied.
  [[nodiscard]] Index answered() const { return answered_; }

 private:
  struct Line {
    Term term;
    std::uint64_t number = 0;  // 0: the entry opens or closes a session, or is a timer
    std::uint64_t session = 0;
    std::uint64_t sequence = 0;
    std::optional<std::string> reply;       // as the user gets it; null if a session has refused the command
    std::optional<StateDigest> state = {};  // the digest after the command, if a batch or a snapshot ended there
    // The user's machine has executed the command: it was neither a repetition nor refused by its session.
    bool is_executed = false;
    bool has_reply = true;  // false if it was lost in a crash, or a session no longer keeps it
  };
  struct Turn {
    std::uint64_t session;
    std::uint64_t place;  // higher for commands that were submitted later
  };
  void check_order(std::uint64_t number, Index index);
  void acknowledged(std::uint64_t number, const Applied& applied);
  void add(Index index, Line line);
  [[nodiscard]] Index command_up_to(Index index) const;

  Journal& journal_;
  std::map<Index, Line> lines_;
  std::map<std::uint64_t, Index> effective_;  // by number: where the command took effect
  std::set<std::uint64_t> refused_;
  std::map<std::uint64_t, Turn> turns_;                   // by number, for the commands of sessions
  std::map<std::uint64_t, std::uint64_t> last_executed_;  // the number of each session's latest command
  std::map<Term, std::string> leaders_;
  std::map<Index, SimTime> last_pieces_;
  Index answered_;
  LogPosition given_out_;  // the previous cluster's last position, which new commands must exceed; see Raised
};

// The batch that a server's store is applying. If the process ends, the store may have committed some of it, and then
// never gets those commands again. The ledger must hear of them all the same, because no other server may have applied
// them yet.
class UnansweredBatch {
 public:
  void begin(std::span<const Command> commands);
  // Notes that the command has reached the store, instead of being answered by its session.
  void executed(Index index);
  void answered() { commands_.clear(); }

  // Call this at the next start, when the store has all commands up to `applied`. Reports the unanswered ones to the
  // ledger, and returns false if there are none.
  bool report(Index applied, Ledger& ledger);

 private:
  struct Kept {
    Command command;  // without its bytes
    std::string mark;
    bool is_executed = false;
  };
  std::vector<Kept> commands_;
};

}  // namespace keel::sim
