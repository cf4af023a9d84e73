#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "keel/raft/configuration.hpp"
#include "keel/replica/options.hpp"
#include "runtime/tls/context.hpp"
#include "server/admin/admin_call.hpp"
#include "server/admin/admin_client.hpp"
#include "server/group/platform.hpp"

namespace keel {

// What a new replica must know to join a cluster. Each member gives it to those who ask its admin port: GET /join.
struct Invitation {
  Genesis genesis;        // the first entry of every log
  Configuration members;  // the current members. The JSON leaves out their access list
  NodeId leader{};        // as far as the answering member knows; `nobody`: the cluster cannot change now
  // The JSON keeps what the access list says about peers. Version 0.3 neither sends nor accepts that, so a node asks
  // for it.
  bool has_restrictions = false;

  [[nodiscard]] std::string json() const;
  // Accepts any text. Errors: `corrupt`, `wrong_version`.
  static Result<Invitation> parse(std::string_view json);
};

// The admin ports in ReplicaOptions::join_through, with the token in AdminOptions::token_file. Error: `invalid`.
[[nodiscard]] Result<std::vector<AdminTarget>> ports_to_join(Platform& platform, const ReplicaOptions& options,
                                                             const net::Protect& protect);

// The replica's TLS, for calls on a platform from Platform::aside; empty if it has none.
[[nodiscard]] Result<net::Protect> blocking_protection(Platform& waiting, const ReplicaOptions& options);

// Asks the admin ports in ReplicaOptions::join_through in turn, for a replica that has no data yet. Blocks. Errors,
// worded for the person who starts the replica: `invalid`, `not_found` (no port gave an invitation), `exists` (a
// running node has this id).
[[nodiscard]] Result<Invitation> ask_for_invitation(Platform& platform, const ReplicaOptions& options);

// Error: `exists` if a member with another id has this address.
[[nodiscard]] Result<void> check_address_is_free(const Invitation& invitation, NodeId id, const std::string& address);

// Returns TLS for a caller that blocks, or nothing if `context` is null. For `host`, see tls::DialOptions.
[[nodiscard]] net::Protect protect_blocking(Executor& executor, std::shared_ptr<const tls::Context> context,
                                            const std::string& host);

// As ask_admin, on a platform from Platform::aside.
[[nodiscard]] Result<AdminReply> call_admin(Platform& waiting, const AdminTarget& port, std::string_view target,
                                            std::optional<std::string_view> change, Duration timeout);

}  // namespace keel
