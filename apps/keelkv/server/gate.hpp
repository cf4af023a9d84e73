#pragma once

#include <optional>
#include <string>

#include "keelkv/commands/command.hpp"

namespace keelkv {

class KvServer;
struct KvSession;

// Decides whether a command that its user may run is accepted, given the state of its connection and of this node. A
// refused command has had no effect.
class KvGate {
 public:
  explicit KvGate(const KvServer& server) : server_(server) {}

  // The error to reply with instead of executing the command; none: execute it. A command that `is_waiting` here
  // is not redirected: XREAD with `$` would start again on the leader, and miss the entry that has woken it.
  [[nodiscard]] std::optional<std::string> refusal(const CommandSpec& command, Args args, const KvSession& session,
                                                   bool is_waiting) const;

  // True after a start while so much of the log is left to replay that commands would probably time out. Never true
  // again once that is done.
  [[nodiscard]] bool loading() const;

 private:
  [[nodiscard]] std::optional<std::string> redirection(const CommandSpec& command, Args args) const;

  const KvServer& server_;
  mutable bool loaded_ = false;  // set once, never reset
};

}  // namespace keelkv
