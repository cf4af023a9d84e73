// How a server founds or joins its cluster. All functions are pure.
//
// A directory without data is blank: it neither votes nor meets a peer. It gets a vote by joining, or as a founder:
//
//   1. The first member with the lowest id asks all ports, again and again. All must answer that they are blank, with
//      the same directories in two rounds. So there was a moment at which no server had data or a vote.
//   2. It records these directories as the founders, and has a vote from then on.
//   3. Each other first member does the same when any node tells it that its directory is a founder.
//
// An answer may go stale, but it names a directory, and a lost disk comes back as another one. That is no founder, so
// it must join. If a majority of the founders is lost before any node has an entry, the rest become blank again.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "keel/raft/configurations.hpp"
#include "server/group/genesis.hpp"
#include "server/start/port_survey.hpp"

namespace keel {

// The server that has asked.
struct Asker {
  NodeId id;
  Genesis genesis;
  MemberAddresses members;  // from its options
  Incarnation directory = {};
  std::uint64_t founding = 0;
  Founders founders = {};         // empty unless it is one
  std::set<NodeId> callers = {};  // whose Beacon has called it
};

// Whether the answer is from a cluster that the options can mean. An address may have passed to another cluster of the
// same name, so a cluster with another genesis must share a member with the options. After a recovery on a server that
// the options lack, it is enough that the new cluster calls the asker.
[[nodiscard]] bool is_related(const Standing& standing, const Asker& asker);

// Whether the answer shows a removal that came after the members which the asker has in its own log. A leader on an old
// copy of a disk lacks later members too, and those have the newer data.
[[nodiscard]] bool proves_removal(const Standing& standing, NodeId id, const Configurations& own);

// Whether the answer shows that another directory has taken the asker's place at the asker's address, after the members
// which the asker has in its own log. That happens if a server starts once before its disk is mounted.
[[nodiscard]] bool proves_replacement(const Standing& standing, const Asker& asker, const Configurations& own);

// A port for peers asks for no credentials, so there a server can only take its own place again: it must be a member,
// at the address that the cluster has recorded. Error: `denied`.
[[nodiscard]] Result<void> check_own_place(const Configuration& members, NodeId id, const std::string& address);

// The best cluster that has answered, in rising order.
enum class ClusterSeen : std::uint8_t { none, leaderless, with_other_genesis, with_leader };

// What one round of answers says.
struct Findings {
  ClusterSeen cluster = ClusterSeen::none;
  const Standing* witness = nullptr;  // the answer that shows `cluster`, or has the verdict
  MemberVerdict verdict = MemberVerdict::unknown;
  std::vector<AdminTarget> ports_to_join = {};
  Founders offered = {};  // the founders, if a node has named the asker among them
  Founders present = {};  // the directories with which the first members have answered
  bool has_lost_founders = false;
  std::vector<std::string> obstacles = {};  // why a cluster may exist
  std::set<NodeId> silent = {};             // first members without a clear answer
  std::set<NodeId> undecided = {};          // servers without data that are not blank, or do not agree
  // The newest members that a node with a leader has shown. They decide whether the asker is held out.
  const Configuration* newest = nullptr;
};
// The result refers to `answers`.
[[nodiscard]] Findings weigh_answers(const std::vector<PortAnswer>& answers, const Asker& asker);

enum class Agreement : std::uint8_t {
  none,
  no_data,  // all have answered, and nothing suggests that any server has data
  lasting,  // and all have been blank, with the same directories, for as long as an earlier cluster needs to call
};

struct StepFacts {
  StartStage stage = StartStage::blank;
  ClusterSeen cluster = ClusterSeen::none;
  Agreement agreement = Agreement::none;
  bool is_lowest = false;          // of the first members
  bool is_expected = false;        // Findings::offered
  bool has_lost_founders = false;  // those that remain are no majority
  bool is_removed = false;         // before this start
  bool is_held_out = false;
  bool may_join = true;  // by its options, and through the ports that have answered
};

enum class StartStep : std::uint8_t {
  wait,
  found,
  follow_founders,
  join,
  withdraw,
  start_again,  // only a start can change the directory's genesis, or set its data aside
};
[[nodiscard]] StartStep plan_step(const StepFacts& facts);

// What a directory has before the start.
enum class Contents : std::uint8_t {
  nothing,  // no entry and no vote
  vote,     // it is a founder without entries
  part,     // it was still catching up
  data,
};

// Why a directory may not fit.
enum class Misfit : std::uint8_t {
  other_list,     // the options have another genesis, and no cluster has answered
  other_cluster,  // a cluster with another genesis has answered
  removed,
  replaced,
};

// Completes a sentence that begins with "this node".
[[nodiscard]] std::string_view describe(Misfit misfit);

enum class Reuse : std::uint8_t { keep, discard, set_aside };
// `has_copy`: the directory has data that was set aside before. `is_store_fixed`: the log is in a store that cannot be
// set aside. Error: `invalid`.
[[nodiscard]] Result<Reuse> plan_reuse(Misfit misfit, Contents contents, bool has_copy, bool is_store_fixed);

}  // namespace keel
