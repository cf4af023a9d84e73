#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "keel/base/error.hpp"
#include "keelkv/commands/command.hpp"
#include "keelkv/commands/kv_transaction.hpp"
#include "keelkv/messages/subscriber.hpp"
#include "keelkv/namespace.hpp"
#include "keelkv/server/users.hpp"

namespace keelkv {

class KvServer;
struct KvCounters;

[[nodiscard]] inline bool enters_log(const CommandSpec& command, const KvTransaction& transaction) {
  return transaction.is_open() ? command.name == "exec" && !transaction.is_broken() : command.is_write();
}

// Who the client of a connection is, what it may do, and whether this node's access list is new enough to say so. This
// class only decides; the connection waits, replies and closes.
class ClientAccess {
 public:
  struct Denial {
    std::string error;
    std::string for_audit;
    std::uint64_t KvCounters::* counter = nullptr;
  };

  // `peer` is the client's address for the audit log, and must outlive this object.
  ClientAccess(KvServer& server, const std::string& peer) : server_(server), peer_(peer) {}

  [[nodiscard]] const Credentials& credentials() const { return credentials_; }
  // The latest result of KvUsers::judge, and the version of the access list that gave it.
  [[nodiscard]] const Authorization& authorization() const { return authorization_; }
  [[nodiscard]] std::uint64_t list_version() const { return list_version_; }

  void become(Credentials given, Authorization authorization);
  // Replaces the client's credentials, unless they are refused. Errors: those of KvUsers::judge.
  Result<void> present(Credentials given);
  // Judges the credentials again. After an error the client may do nothing, and must be disconnected.
  Result<void> renew();
  // Keeps only what the connection itself proves. `renew` must follow.
  void sign_out() { credentials_ = {.login = {.proof = credentials_.login.proof, .from = credentials_.login.from}}; }

  [[nodiscard]] bool may_do_everything() const {
    return authorization_.rules != nullptr && authorization_.rules->allows_everything();
  }
  [[nodiscard]] std::optional<Denial> denial_of(const CommandSpec& command, Args args) const;
  [[nodiscard]] std::optional<Denial> denial_of_transaction(std::string_view encoded) const;
  // Checks that the current access list still allows a command that has waited. Error: `denied`.
  [[nodiscard]] Result<void> still_allows(std::string_view command);
  [[nodiscard]] bool may_keep(const Subscriptions& subscriptions) const;
  void add_script_terms(std::string& entry) const;

  // `end` is the offset in the client's stream at which a request ends.
  [[nodiscard]] bool needs_newer_list(const CommandSpec& command, Args args, const KvTransaction& transaction,
                                      std::uint64_t end) const;
  // Null unless the confirmation of the access list for this request has failed.
  [[nodiscard]] const Error* list_error(std::uint64_t end) const {
    return end <= list_asked_until_ && list_error_ ? &*list_error_ : nullptr;
  }
  // Records the outcome of a confirmation for all requests that end by this offset.
  void list_answered(std::uint64_t until, const Result<Index>& result);
  void forget_confirmation() { list_asked_until_ = 0; }

  // Counts and audits a denial that the client has been told.
  void record(const Denial& denial);
  void audit_refusal(std::string_view why);
  void audit_change(std::string_view what);

 private:
  KvServer& server_;
  const std::string& peer_;
  Credentials credentials_;
  Authorization authorization_;
  std::uint64_t list_version_ = 0;
  std::uint64_t list_asked_until_ = 0;
  std::optional<Error> list_error_;
};

}  // namespace keelkv
