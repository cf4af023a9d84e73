#pragma once

#include <map>
#include <optional>
#include <span>
#include <stdexcept>
#include <string>
#include <vector>

#include "keel/raft/invariants.hpp"
#include "model_disk.hpp"

namespace keel::test {

// The state that an observer derives from events alone. It must match the node's real state.
class Told {
 public:
  void start(const Raft& raft) {
    role_ = raft.role();
    term_ = raft.term();
    leader_ = raft.leader();
    commit_ = raft.commit();
    last_ = raft.log().last().index;
    configured_ = raft.configurations().has_any() ? raft.configurations().current_index() : Index();
  }
  void hear(const RaftEvent& event) {
    if (const auto* now = std::get_if<RoleChanged>(&event)) role_ = now->role;
    if (const auto* now = std::get_if<TermChanged>(&event)) term_ = now->term;
    if (const auto* now = std::get_if<LeaderChanged>(&event)) leader_ = now->leader;
    if (const auto* now = std::get_if<CommitAdvanced>(&event)) commit_ = now->commit;
    if (const auto* now = std::get_if<ConfigurationInForce>(&event)) configured_ = now->index;
    if (const auto* more = std::get_if<EntriesAppended>(&event)) {
      follows_ = follows_ && more->range.first == last_.next() && !more->range.empty();
      last_ = more->range.last;
    }
    if (const auto* now = std::get_if<LogReplaced>(&event)) last_ = commit_ = now->base.index;
    if (const auto* gone = std::get_if<EntriesTruncated>(&event)) {
      follows_ = follows_ && gone->range.last == last_ && !gone->range.empty();
      last_ = gone->range.first.previous();
    }
  }
  void check(const Raft& raft) const {
    const bool same = role_ == raft.role() && term_ == raft.term() && leader_ == raft.leader() &&
                      commit_ == raft.commit() && last_ == raft.log().last().index &&
                      (!raft.configurations().has_any() || configured_ == raft.configurations().current_index());
    if (!same) throw std::logic_error("the events do not match the node's state");
    if (!follows_) throw std::logic_error("the events of a log do not follow one another");
  }

 private:
  RoleName role_ = RoleName::follower;
  Term term_;
  NodeId leader_{};
  Index commit_;
  Index last_;
  Index configured_;
  bool follows_ = true;
};

// Checks a group after every step: the invariants of keel/raft/invariants.hpp, and those that need knowledge of crashed
// nodes and of all disks. Throws a description of the first violation.
class Watch {
 public:
  struct Seen {
    const std::optional<Raft>* raft;  // empty while the node is stopped
    const ModelDisk* disk;            // durable content
    const ModelDisk* issued;          // its content once everything issued is written
  };

  // Call after a step of `id`; `nodes` are all nodes.
  void step(NodeId id, const std::map<NodeId, Seen>& nodes) {
    const Seen& changed = nodes.at(id);
    const Raft& raft = **changed.raft;
    require(check_node(raft));
    if (const auto before = before_.find(id); before != before_.end()) require(check_step(before->second, raft));
    before_[id] = remember(raft);
    check_disk(raft, changed);
    check_leader(raft);
    check_commit(raft, nodes);
    up_.clear();
    for (const auto& [other, seen] : nodes) {
      if (*seen.raft) up_.push_back(&**seen.raft);
    }
    require(check_cluster(up_));
  }
  void forget(NodeId id) { before_.erase(id); }

  // Checks messages that may be sent now: they must not reveal anything that a power cut could undo (H12, H43; mission
  // R6).
  static void leaves(const Message& message, const ModelDisk& disk) {
    const auto require = [&](bool holds, const char* what) {
      if (!holds) throw std::logic_error(std::string(what) + ": " + long_form(message));
    };
    const HardState& durable = disk.hard_state;
    const auto* asks = std::get_if<VoteRequest>(&message.body);
    const auto* votes = std::get_if<VoteReply>(&message.body);
    // A pre-vote request has a term that no node is in yet, and a granted pre-vote echoes it; they reveal nothing of
    // ours.
    const bool echoes = votes != nullptr && votes->pre_vote && votes->granted;
    const bool asks_ahead = asks != nullptr && asks->pre_vote;
    require(echoes || durable.term + (asks_ahead ? 1 : 0) >= message.term, "a message has a term that is not durable");
    const bool same_term = durable.term == message.term;
    if (asks != nullptr && !asks->pre_vote && same_term) {
      require(durable.vote == message.from, "a candidate asks before its own vote is durable");
    }
    if (votes != nullptr && !votes->pre_vote && votes->granted && same_term) {
      require(durable.vote == message.to, "a vote leaves before it is durable");
    }
    const auto* holds = std::get_if<AppendReply>(&message.body);
    if (holds != nullptr && holds->accepted && same_term) {
      require(disk.last() >= holds->index, "an acknowledgement leaves before the entries are durable");
    }
  }

  // The last index known to be committed by any node so far: a read requested now must see it.
  [[nodiscard]] Index committed() const { return ledger_.empty() ? Index() : ledger_.rbegin()->first; }
  // All entries ever committed, including those of nodes that have crashed since.
  [[nodiscard]] const std::map<Index, Entry>& ledger() const { return ledger_; }
  [[nodiscard]] const std::map<Term, NodeId>& leaders() const { return leaders_; }

 private:
  static void require(const std::optional<std::string>& broken) {
    if (broken) throw std::logic_error(*broken);
  }
  static void require(bool holds, const char* what) {
    if (!holds) throw std::logic_error(what);
  }

  // The store was given exactly what Raft has in memory, and what Raft calls durable is durable.
  static void check_disk(const Raft& raft, const Seen& seen) {
    const Log& log = raft.log();
    require(seen.issued->hard_state == raft.hard_state(), "the store was told another term or vote");
    require(seen.issued->last() == log.last().index, "the store was told another end of the log");
    require(seen.issued->term_at(log.last().index) == log.last().term, "the store was told another last entry");
    if (log.stable() == log.base().index) return;  // its entries are in a durable snapshot
    require(seen.disk->term_at(log.stable()) == log.term_at(log.stable()), "what is called durable is not");
  }

  // Election Safety over the whole run, not only among current leaders.
  void check_leader(const Raft& raft) {
    if (raft.role() != RoleName::leader) return;
    const auto [known, first] = leaders_.emplace(raft.term(), raft.options().id);
    require(known->second == raft.options().id, "two leaders in one term");
  }

  // Committed entries are durable on a quorum and never change.
  void check_commit(const Raft& raft, const std::map<NodeId, Seen>& nodes) {
    const Index from = std::max(known_[raft.options().id], raft.log().base().index).next();
    for (Index index = from; index <= raft.commit(); ++index) {
      auto known = ledger_.find(index);
      if (known == ledger_.end()) known = extend_ledger(raft, index, nodes);
      require(raft.log().term_at(index) == known->second.term, "another entry was committed at an index");
    }
    known_[raft.options().id] = std::max(known_[raft.options().id], raft.commit());
  }
  std::map<Index, Entry>::iterator extend_ledger(const Raft& raft, Index index, const std::map<NodeId, Seen>& nodes) {
    const Term term = raft.log().term_at(index).value();
    const Entry* entry = nullptr;
    const bool durable = raft.cluster().is_quorum([&](NodeId id) {
      if (index <= nodes.at(id).disk->base.position.index) return true;  // covered by its snapshot
      const Entry* there = nodes.at(id).disk->find(index);
      if (there == nullptr || there->term != term) return false;
      require(entry == nullptr || *entry == *there, "two entries with one index and term");
      entry = there;
      return true;
    });
    require(durable, "an entry was committed that is not durable on a quorum");
    return ledger_.emplace(index, entry != nullptr ? *entry : Entry{index, term, {}, {}}).first;
  }

  std::vector<const Raft*> up_;
  std::map<NodeId, Remembered> before_;
  std::map<NodeId, Index> known_;
  std::map<Term, NodeId> leaders_;
  std::map<Index, Entry> ledger_;
};

}  // namespace keel::test
