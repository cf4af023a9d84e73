// Who calls a replica's ports, and changes of its users. docs/guide/security.md
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "keel/raft/access.hpp"

namespace keel {

// The other side of a connection, as far as it has proved.
struct Caller {
  // What it has presented.
  enum class Kind : std::uint8_t {
    anonymous,
    token,  // it has the port's token
    user,   // it has a user's password or certificate
    node,   // it has a node's certificate, with which it may only ask to join
  };
  Kind kind = Kind::anonymous;
  std::string user = {};  // for Kind::user
  NodeId node = nobody;   // for Kind::node
  UserRole role = UserRole::none;
  std::string address = {};  // numeric, with the port

  bool operator==(const Caller&) const = default;
};

// What ReplicaOptions::authorize is asked. Valid during that call.
struct AccessRequest {
  // What the caller wants.
  enum class Kind : std::uint8_t {
    query,     // Client::read
    command,   // Client::submit
    admin,     // a request to the admin port, other than for its page and the health checks
    follow,    // a batch for Client::follow, which shows every user's commands
    snapshot,  // a piece of a snapshot for such a consumer, which shows the whole state
    hold,      // such a consumer records, moves or releases its name
  };
  const Caller& caller;
  Kind kind;
  std::string_view text;    // the query, the command, the path ("/status"), or the name for `hold`
  std::uint64_t group = 0;  // that a client names on a keel::Host; otherwise 0, also for `admin`
};

// Adds, changes or removes a user. What is not set stays as it is.
struct UserChange {
  std::string name;
  std::optional<UserRole> role = {};  // a new user needs one. It replaces User::rules, which needs `force`
  // Replaces all passwords, and closes the connections that signed in with them. One line of at most 512 bytes, without
  // blanks around it. Empty: the user has none.
  std::optional<std::string> password = {};
  std::optional<bool> is_enabled = {};
  bool remove = false;  // with TLS, also revokes the certificates that the user has now
  bool force = false;   // also allows a change after which no user is an administrator any more
};

}  // namespace keel
