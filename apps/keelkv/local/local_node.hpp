#pragma once

#include <memory>

#include <spdlog/logger.h>

#include "keel/node/node.hpp"
#include "keel/port/executor.hpp"
#include "keelkv/commands/kv_machine.hpp"
#include "keelkv/config/settings.hpp"
#include "keelkv/namespace.hpp"
#include "keelkv/resp/pending_replies.hpp"
#include "node/state/deadline_hold.hpp"

namespace keelkv {

// How long a command waits for a leader, and for its result.
struct SubmitDeadlines {
  // `deadline` must be command-timeout from now. `pursuit` is how much longer the result is awaited.
  SubmitDeadlines(Instant deadline, Duration pursuit = {}) : for_leader(deadline), for_result(deadline + pursuit) {}

  Instant for_leader;
  Instant for_result;
};

// The way into the log.
class KvLog {
 public:
  virtual ~KvLog() = default;
  // Like Node::submit. `target` becomes the command's context.
  virtual void submit(ByteView command, std::shared_ptr<ReplyTarget> target, SubmitDeadlines deadlines,
                      Completion<Applied> done) = 0;
  [[nodiscard]] virtual NodeStatus status() const = 0;
  // Applies to every deadline that follows from command-timeout, except those of the wait for a leader.
  [[nodiscard]] virtual keel::DeadlineHold& deadline_hold() = 0;
  // The leader that this node knows, or `nobody`. Cheaper than status(): called for each command if followers redirect.
  [[nodiscard]] virtual NodeId leader() const { return status().raft.leader; }
};

// What a part of the server uses of this node to submit entries of its own.
struct LocalNode {
  Executor& executor;
  const KvSettings& settings;
  KvLog& log;
  const KvMachine& machine;
  spdlog::logger& logger;

  [[nodiscard]] Instant deadline() const { return executor.now() + settings.command_timeout; }
};

}  // namespace keelkv
