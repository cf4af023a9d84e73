#include "node/shared_node.hpp"

#include "node/impl.hpp"

namespace keel {

SharedNode::SharedNode(Node& node, TurnQueue& turns, SharedTransport& transport, SharedLogStore& log)
    : impl_(*node.impl_), turns_(turns) {
  impl_.share_turns(turns);
  impl_.jobs().outbox.use(transport);
  impl_.jobs().output.use(log);
}

void SharedNode::before_input() { impl_.before_input_among(turns_); }

void SharedNode::receive(PeerMessage&& message) { impl_.jobs().inbox.receive(std::move(message), {}); }

void SharedNode::defer_commit_notices(bool defers) {
  Raft& raft = impl_.raft();
  const auto* leader = std::get_if<Leader>(&raft.role_state());
  if (leader != nullptr && leader->defers_notices != defers)
    impl_.feed_routine([&] { raft.defer_commit_notices(defers); });
}

bool SharedNode::take_consumer_activity() { return impl_.jobs().applied_reader.take_activity(); }

}  // namespace keel
