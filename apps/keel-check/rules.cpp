// Safety rules that involve all nodes and the history of the run (Raft paper, Figure 3). The rules for single nodes and
// for pairs are in keel/raft/invariants.hpp.
#include <algorithm>

#include "explorer.hpp"
#include "keel/raft/invariants.hpp"

namespace keel::check {
namespace {

std::string node_text(NodeId node) { return "node " + std::to_string(node.value()); }
std::string at(std::size_t index) { return "index " + std::to_string(index); }
std::string in(Term term) { return "term " + std::to_string(term.value()); }

}  // namespace

bool Explorer::Contents::has(std::size_t index, const Content& entry) const {
  if (index == base.index.value()) return base.term == entry.term;
  return index < base.index.value() || (index <= end() && entries[index - base.index.value() - 1] == entry);
}

// Checks a step against the history, and adds it.
Explorer::Broken Explorer::note(World& world, const Choice& choice, const Step& step) {
  Broken broken;
  if (step.elected) broken = note_leader(world, choice.node);
  if (!broken && step.committed) broken = note_commit(world, choice.node);
  if (!broken && choice.kind == Kind::compact) broken = note_snapshot(world, choice.node);
  if (!broken && (step.answered > 0 || choice.kind == Kind::read)) broken = note_reads(world, choice, step);
  return broken;
}

// Election Safety over the whole run, not only among the current leaders, and Leader Completeness.
Explorer::Broken Explorer::note_leader(World& world, unsigned node) {
  const Node& leader = nodes_[world.nodes[node]];
  const Term term = leader.replica.raft.term();
  const unsigned place = 4 * static_cast<unsigned>(term.value() - 2);
  const std::uint32_t known = world.leaders >> place & 15u;
  const NodeId id(node + 1);
  if (known != 0 && known != node + 1) {
    return node_text(NodeId(known)) + " and " + node_text(id) + " lead in " + in(term);
  }
  world.leaders |= (node + 1) << place;

  const Ledger& ledger = ledgers_[world.ledger];
  for (std::size_t i = 0; i < ledger.size() && ledger[i].seen < term; ++i) {
    if (leader.log.has(i + 1, ledger[i].entry)) continue;
    return node_text(id) + " leads in " + in(term) + " without the committed entry at " + at(i + 1) + " of " +
           in(ledger[i].entry.term);
  }
  return {};
}

// Whether a node counts as a holder of an entry: the entry is on its disk, or the node knows that it has lost it and so
// votes for nobody without it.
bool Explorer::holds(const Node& node, std::size_t index, const Content& entry) {
  if (index <= node.disk.end()) return node.disk.has(index, entry);
  const LogPosition acknowledged = node.replica.disk.acknowledged;
  return index <= acknowledged.index.value() && entry.term <= acknowledged.term;
}

// A committed entry is durable on a quorum and never changes.
Explorer::Broken Explorer::note_commit(World& world, unsigned node) {
  const Node& here = nodes_[world.nodes[node]];
  const Raft& raft = here.replica.raft;
  const NodeId id(node + 1);
  const auto commit = static_cast<std::size_t>(raft.commit().value());
  Ledger ledger = ledgers_[world.ledger];
  const auto base = static_cast<std::size_t>(here.log.base.index.value());
  if (base > ledger.size() || (base > 0 && ledger[base - 1].entry.term != here.log.base.term)) {
    return node_text(id) + " has a snapshot up to " + at(base) + " of " + in(here.log.base.term) +
           ", which was never committed";
  }
  for (std::size_t index = base + 1; index <= commit; ++index) {
    const Content& entry = here.log.entries[index - base - 1];
    if (index <= ledger.size()) {
      const Content& known = ledger[index - 1].entry;
      if (known == entry) continue;
      return node_text(id) + " commits an entry of " + in(entry.term) + " at " + at(index) + ", where one of " +
             in(known.term) + " was committed" + (known.term == entry.term ? " with other content" : "");
    }
    const Term seen = ledger.empty() ? Term() : ledger.back().seen;
    ledger.push_back({entry, std::max(seen, raft.term())});
    // Only a leader is the first to commit an entry. It counts by the members that it knows.
    const bool is_durable =
        raft.cluster().is_quorum([&](NodeId id) { return holds(nodes_[world.nodes[id.value() - 1]], index, entry); });
    if (!is_durable) {
      return node_text(id) + " commits " + at(index) + " of " + in(entry.term) + ", which is not durable on a quorum";
    }
  }
  world.ledger = intern(ledger);
  return {};
}

// From now on every node can install this snapshot.
Explorer::Broken Explorer::note_snapshot(World& world, unsigned node) {
  const LogPosition last = nodes_[world.nodes[node]].log.base;
  Ledger ledger = ledgers_[world.ledger];
  const auto index = static_cast<std::size_t>(last.index.value());
  if (index > ledger.size() || ledger[index - 1].entry.term != last.term) {
    return node_text(NodeId(node + 1)) + " compacts its log at " + at(index) + " of " + in(last.term) +
           ", which was never committed";
  }
  ledger[index - 1].snapshot = driver_.snapshot_before(nodes_[world.nodes[node]].replica.raft);
  world.ledger = intern(ledger);
  return {};
}

// A confirmed read index covers everything that any node knew to be committed when the read was requested (thesis 6.4).
Explorer::Broken Explorer::note_reads(World& world, const Choice& choice, const Step& step) {
  const auto place = [](std::uint64_t read) { return 8 * static_cast<unsigned>(read - 1); };
  if (choice.kind == Kind::read) {
    const auto known = static_cast<std::uint32_t>(ledgers_[world.ledger].size());
    world.floors |= known << place(input_of(choice.input).operand);
  }
  for (std::uint32_t i = 0; i < step.answered; ++i) {
    const ReadReady& read = reads_[step.reads + i];
    const std::uint32_t floor = world.floors >> place(read.id.value()) & 0xffu;
    if (read.index && read.index->value() < floor) {
      return node_text(NodeId(choice.node + 1)) + " confirms read " + std::to_string(read.id.value()) + " with " +
             at(static_cast<std::size_t>(read.index->value())) + ", but " + at(floor) +
             " was committed before the read was requested";
    }
    world.floors &= ~(0xffu << place(read.id.value()));
  }
  return {};
}

// Checks the node that took the step against every other node.
Explorer::Broken Explorer::judge_pairs(const World& world, unsigned node) {
  const Node& changed = nodes_[world.nodes[node]];
  for (unsigned i = 0; i < bounds_.nodes; ++i) {
    if (i == node) continue;
    const Node& other = nodes_[world.nodes[i]];
    const std::uint64_t pair = std::uint64_t{changed.view + 1} << 32 | (other.view + 1);
    if (pairs_.find(pair) != FlatMap::none) continue;
    if (auto broken = judge_pair(changed, other)) return broken;
    pairs_.insert(pair, 0);
  }
  return {};
}

Explorer::Broken Explorer::judge_pair(const Node& a, const Node& b) {
  if (auto broken = check_pair(a.replica.raft, b.replica.raft)) return broken;
  // Log Matching: entries with the same index and term are identical. check_pair has already compared the terms.
  const auto base = static_cast<std::size_t>(std::max(a.log.base.index, b.log.base.index).value());
  for (std::size_t index = base + 1; index <= std::min(a.log.end(), b.log.end()); ++index) {
    const Content& one = a.log.entries[index - a.log.base.index.value() - 1];
    const Content& other = b.log.entries[index - b.log.base.index.value() - 1];
    if (one.term != other.term || one == other) continue;
    return node_text(a.replica.raft.options().id) + " and " + node_text(b.replica.raft.options().id) +
           " have different entries of " + in(one.term) + " at " + at(index);
  }
  return {};
}

}  // namespace keel::check
