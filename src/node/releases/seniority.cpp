#include "node/releases/seniority.hpp"

namespace keel {

// Nothing is repeated. A member whose message is lost merely counts as the newest.
void Seniority::tell_leader() {
  if (!started_at_ || raft.leader() == nobody) return;
  if (raft.role() == RoleName::leader) leaders_start_ = started_at_;
  if (raft.role() == RoleName::leader || raft.configurations().current()->format_level < format_with_host_facts) return;
  // A node that is less than fit would hand the lead straight back.
  const Index since = health.fitness() == Fitness::fit ? agrees_since() : never;
  if (told_in_ == raft.term() && told_ == since) return;
  told_in_ = raft.term();
  told_ = since;
  send_age(raft.leader(), since);
}

void Seniority::peer_told(NodeId peer, const ResultReport& age) {
  node.steady().end();
  if (peer == raft.leader()) {
    leaders_start_ = Index(age.digest);
    if (started_at_ && leaders_start_ > started_at_) state.set_barred(false);  // the operator has gone on
  } else if (raft.role() == RoleName::leader && raft.cluster().is_member(peer) && age.method == 0) {
    hand_over.peer_agrees_since(peer, age.index);
    send_age(peer, agrees_since());
  }
}

// The method marks a leader's answer, so that two leaders do not answer each other forever.
void Seniority::send_age(NodeId to, Index since) {
  messenger.send(to, message_of({.kind = ResultReport::Kind::age,
                                 .index = since,
                                 .method = raft.role() == RoleName::leader ? 1u : 0u,
                                 .digest = started_at_.value_or(raft.log().last().index).value()}));
}

}  // namespace keel
