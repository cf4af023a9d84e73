#include "keelkv/server/user_commands.hpp"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"
#include "keelkv/server/outcome.hpp"
#include "keelkv/server/user_edit.hpp"

namespace keelkv {
namespace {

constexpr int max_edit_attempts = 8;

void answer_failed_edit(KvConnection& connection, const Error& error) {
  std::string text;
  RespWriter reply(text, connection.session().version);
  if (error.code == ErrorCode::denied || error.code == ErrorCode::unsupported) {
    reply.error("ERR " + error.message);
  } else if (error.code == ErrorCode::conflict) {
    reply.error(fmt::format("TRYAGAIN {}; nothing was written", error.message));
  } else {
    reply.error(write_failure(error));
  }
  connection.release_requests(std::move(text));
}

// One ACL SETUSER: finds or makes a hash for each password, one at a time, and then has the list changed.
class SetUser : public std::enable_shared_from_this<SetUser> {
 public:
  SetUser(KvConnection& connection, UserEdit edit) : connection_(&connection), edit_(std::move(edit)) {}

  void begin() {
    const User* user = users_.find(edit_.name());
    edit_.compare_with(user == nullptr ? std::vector<std::string>() : user->password_hashes);
    find_hash(0);
  }

 private:
  void find_hash(std::size_t place) {
    if (place == edit_.passwords().size()) return propose();
    if (edit_.compared().empty()) return make_hash(place);
    connection_->await_hash(users_.guard().passwords().find_match(
        edit_.compared(), edit_.passwords()[place].digest, connection_->session().credentials.login.from.host,
        [self = shared_from_this(), place](std::string match) {
          self->edit_.passwords()[place].hash = std::move(match);
          self->make_hash(place);
        }));
  }

  void make_hash(std::size_t place) {
    const UserEdit::Password& password = edit_.passwords()[place];
    if (!password.is_added || !password.hash.empty()) return find_hash(place + 1);
    connection_->await_hash(
        users_.guard().passwords().hash(password.digest, [self = shared_from_this(), place](Result<std::string> hash) {
          if (!hash) return answer_failed_edit(*self->connection_, hash.error());
          self->edit_.passwords()[place].hash = std::move(*hash);
          self->find_hash(place + 1);
        }));
  }

  void propose() {
    connection_->await_hash(nullptr);
    KvServer& server = connection_->server();
    const auto self = shared_from_this();
    server.replica().edit_access(
        [self](AccessList& access, WallTime) {
          if (auto allowed = self->connection_->still_allows("acl|setuser"); !allowed) return allowed;
          return self->edit_.apply(access, self->users_, self->caller_);
        },
        server.settings().command_timeout, [self](const Result<bool>& changed) { self->finish(changed); });
  }

  void finish(const Result<bool>& changed) {
    if (!changed && changed.error().code == ErrorCode::conflict && ++attempts_ < max_edit_attempts) return begin();
    if (!changed) return answer_failed_edit(*connection_, changed.error());
    if (*changed) connection_->audit_change("ACL SETUSER " + edit_.name());
    if (caller_.user == edit_.name() && !caller_.is_by_certificate) stay_signed_in();
    connection_->release_requests("+OK\r\n");
  }

  // Keeps a client signed in that has replaced its own password, because it knows the new password.
  void stay_signed_in() {
    const Credentials& earlier = connection_->session().credentials;
    if (const auto still = users_.judge(earlier); still && still->rules) return;
    const User* user = users_.find(edit_.name());
    if (user == nullptr) return;
    Credentials given{{.proof = earlier.login.proof, .from = earlier.login.from}, Credentials::Way::nopass, user->name};
    for (const UserEdit::Password& password : edit_.passwords()) {
      if (std::ranges::count(user->password_hashes, password.hash) == 0) continue;
      given.way = Credentials::Way::password;
      given.login.user = user->name;
      given.login.password_hash = password.hash;
    }
    (void)connection_->present(std::move(given));
  }

  const boost::intrusive_ptr<KvConnection> connection_;
  KvUsers& users_ = connection_->server().users();
  const Authorization caller_ = connection_->session().authorization;
  UserEdit edit_;
  int attempts_ = 0;
};

}  // namespace

void acl_setuser(KvConnection& connection, Args args, RespWriter& reply) {
  auto edit = UserEdit::parse(args[2], args.subspan(3));
  if (!edit) return reply.error("ERR " + edit.error().message);
  connection.hold_requests();
  std::make_shared<SetUser>(connection, std::move(*edit))->begin();
}

void acl_deluser(KvConnection& connection, Args args, RespWriter& reply) {
  struct Deletion {
    std::vector<std::string> names;
    std::size_t count = 0;
  };
  if (args.size() - 2 > max_revocations)
    return reply.error(fmt::format("ERR ACL DELUSER takes at most {} users", max_revocations));
  const auto deletion = std::make_shared<Deletion>();
  for (const std::string_view name : args.subspan(2)) {
    if (name == default_user) return reply.error("ERR The 'default' user cannot be removed");
    if (validate_user_name(name)) deletion->names.emplace_back(name);
  }
  connection.hold_requests();
  KvServer& server = connection.server();
  server.replica().edit_access(
      [deletion, &server, self = boost::intrusive_ptr(&connection), caller = connection.session().authorization](
          AccessList& access, WallTime now) -> Result<void> {
        if (auto allowed = self->still_allows("acl|deluser"); !allowed) return allowed;
        const auto count = delete_users(access, deletion->names, now, server.users(), caller);
        if (!count) return std::unexpected(count.error());
        deletion->count = *count;
        return {};
      },
      server.settings().command_timeout,
      [deletion, self = boost::intrusive_ptr(&connection)](const Result<bool>& changed) {
        if (!changed) return answer_failed_edit(*self, changed.error());
        if (*changed) self->audit_change(fmt::format("ACL DELUSER {}", fmt::join(deletion->names, " ")));
        self->release_requests(fmt::format(":{}\r\n", deletion->count));
      });
}

}  // namespace keelkv
