// What the handles of a replica and a client point to.
#pragma once

#include <memory>
#include <optional>
#include <string_view>

#include "c/machine.hpp"
#include "c/owner.hpp"
#include "keel/client.hpp"
#include "keel/port/threaded_machine.hpp"
#include "keel/replica.hpp"

namespace keel::c {

// A Replica with its machines.
class ReplicaOwner final : public Owner {
 public:
  // Throws a Refusal if the replica cannot be opened.
  ReplicaOwner(const keel_replica_options& given, const keel_machine* machine);
  // The caller must hold a Pass.
  [[nodiscard]] Replica& replica() { return *replica_; }

 private:
  void stop() override { replica_->close(); }
  void destroy() override;

  Machine machine_;
  std::optional<ThreadedMachine> threaded_;
  std::optional<SessionMachine> sessions_;
  std::optional<Replica> replica_;
};

// Owns the Client of a keel_client handle.
class ClientOwner final : public Owner {
 public:
  // Throws a Refusal if the client cannot be opened.
  explicit ClientOwner(const keel_client_options& given);
  // The caller must hold a Pass.
  [[nodiscard]] Client& client() { return *client_; }

 private:
  void destroy() override { client_.reset(); }

  std::optional<Client> client_;
};

}  // namespace keel::c

struct keel_replica {
  static constexpr std::string_view name = "replica";
  std::shared_ptr<keel::c::ReplicaOwner> owner;
};

struct keel_client {
  static constexpr std::string_view name = "client";
  std::shared_ptr<keel::c::ClientOwner> owner;
};
