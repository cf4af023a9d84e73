#include "keelkv/server/kv_replica.hpp"

namespace keelkv {

namespace {

std::unexpected<Error> no_leader(const Node& node) {
  return fail(ErrorCode::no_leader, node.status().not_ready.value_or(Error()).message);
}

}  // namespace

NodeReplica::NodeReplica(Node& node, Guard& guard, AccessEditor& editor, Executor& executor)
    : node_(node), guard_(guard), editor_(editor), executor_(executor), line_(executor) {
  saves_.last = executor.wall_now();
  node.add_observer(*this);
}

void NodeReplica::submit(ByteView command, std::shared_ptr<ReplyTarget> target, Instant deadline,
                         Completion<Applied> done) {
  if (!must_wait()) {
    return node_.submit(command, {.context = std::move(target), .deadline = deadline}, std::move(done));
  }
  line_.wait(deadline, [this, bytes = std::vector(command.begin(), command.end()), target = std::move(target), deadline,
                        done = std::move(done)](bool leader_known) mutable {
    if (!leader_known) return done(no_leader(node_));
    node_.submit(bytes, {.context = std::move(target), .deadline = deadline}, std::move(done));
  });
}

void NodeReplica::read(const ReadOptions& options, Completion<Index> done) {
  const bool needs_leader = options.level == ReadLevel::linearizable || options.level == ReadLevel::lease;
  if (!needs_leader || !options.deadline || !must_wait()) return node_.read(options, std::move(done));
  line_.wait(*options.deadline, [this, options, done = std::move(done)](bool leader_known) mutable {
    if (!leader_known) return done(no_leader(node_));
    node_.read(options, std::move(done));
  });
}

void NodeReplica::on_event(const Event& event) {
  if (std::holds_alternative<SnapshotSaved>(event.what)) {
    saves_ = {.count = saves_.count + 1, .last = executor_.wall_now()};
  } else if (std::holds_alternative<SnapshotFailed>(event.what)) {
    saves_.last_failed = true;
  } else if (std::holds_alternative<NodeFailed>(event.what) || std::holds_alternative<NodeStopped>(event.what) ||
             std::holds_alternative<LeftCluster>(event.what)) {
    may_find_leader_ = false;
    line_.leader_known();  // the node says what is wrong
  } else if (leader() != nobody) {
    may_find_leader_ = true;
    line_.leader_known();
  }
}

}  // namespace keelkv
