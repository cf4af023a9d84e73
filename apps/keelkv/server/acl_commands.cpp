// The ACL command table, and the subcommands that change and show users and what they may do.
#include <unistd.h>

#include <algorithm>
#include <array>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "core/base/text.hpp"
#include "keelkv/commands/command.hpp"
#include "keelkv/commands/command_table.hpp"
#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"
#include "keelkv/server/outcome.hpp"
#include "keelkv/server/user_edit.hpp"

namespace keelkv {
namespace {

// ACL SETUSER and ACL DELUSER are answered when the cluster has the change.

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
        edit_.compared(), edit_.passwords()[place].digest, connection_->access().credentials().login.from.host,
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
          if (auto allowed = self->connection_->access().still_allows("acl|setuser"); !allowed) return allowed;
          return self->edit_.apply(access, self->users_, self->caller_);
        },
        server.settings().command_timeout, [self](const Result<bool>& changed) { self->finish(changed); });
  }

  void finish(const Result<bool>& changed) {
    if (!changed && changed.error().code == ErrorCode::conflict && ++attempts_ < max_edit_attempts) return begin();
    if (!changed) return answer_failed_edit(*connection_, changed.error());
    if (*changed) connection_->access().audit_change("ACL SETUSER " + edit_.name());
    if (caller_.user == edit_.name() && !caller_.is_by_certificate) stay_signed_in();
    connection_->release_requests("+OK\r\n");
  }

  // Keeps a client signed in that has replaced its own password, because it knows the new password.
  void stay_signed_in() {
    const Credentials& earlier = connection_->access().credentials();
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
    (void)connection_->access().present(std::move(given));
  }

  const boost::intrusive_ptr<KvConnection> connection_;
  KvUsers& users_ = connection_->server().users();
  const Authorization caller_ = connection_->access().authorization();
  UserEdit edit_;
  int attempts_ = 0;
};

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
      [deletion, &server, self = boost::intrusive_ptr(&connection), caller = connection.access().authorization()](
          AccessList& access, WallTime now) -> Result<void> {
        if (auto allowed = self->access().still_allows("acl|deluser"); !allowed) return allowed;
        const auto count = delete_users(access, deletion->names, now, server.users(), caller);
        if (!count) return std::unexpected(count.error());
        deletion->count = *count;
        return {};
      },
      server.settings().command_timeout,
      [deletion, self = boost::intrusive_ptr(&connection)](const Result<bool>& changed) {
        if (!changed) return answer_failed_edit(*self, changed.error());
        if (*changed) self->access().audit_change(fmt::format("ACL DELUSER {}", fmt::join(deletion->names, " ")));
        self->release_requests(fmt::format(":{}\r\n", deletion->count));
      });
}

constexpr std::string_view hidden_password = "***";

// Reads the users at the same read level as the connection's other reads.
void read_users(KvConnection& connection, std::function<void(const KvUsers&, RespWriter&)> write) {
  ReadOptions options = connection.session().reads;
  options.deadline = connection.server().deadline();
  connection.hold_requests();
  connection.server().replica().read(
      options, [self = boost::intrusive_ptr(&connection), write = std::move(write)](const Result<Index>& confirmed) {
        std::string text;
        RespWriter reply(text, self->session().version);
        if (!confirmed) {
          reply.error(read_failure(confirmed.error()));
        } else if (const auto allowed = self->access().still_allows(self->session().last_command); !allowed) {
          reply.error("NOPERM " + allowed.error().message);
        } else {
          write(self->server().users(), reply);
        }
        self->release_requests(std::move(text));
      });
}

std::vector<const User*> all_users(const KvUsers& users) {
  std::vector<const User*> all{users.find(default_user)};
  for (const User& user : users.guard().access().users) {
    if (user.name != default_user) all.push_back(&user);
  }
  std::ranges::sort(all, {}, &User::name);
  return all;
}

std::size_t count_passwords(const KvUsers& users, const User& user) {
  return stored_passwords(user) + (users.has_requirepass(user) ? 1 : 0);
}

void acl_users(KvConnection& connection, Args, RespWriter&) {
  read_users(connection, [](const KvUsers& users, RespWriter& reply) {
    const auto all = all_users(users);
    reply.array(all.size());
    for (const User* user : all)
      reply.bulk(user->name);
  });
}

void acl_list(KvConnection& connection, Args, RespWriter&) {
  read_users(connection, [](const KvUsers& users, RespWriter& reply) {
    const auto all = all_users(users);
    reply.array(all.size());
    for (const User* user : all) {
      std::string line = fmt::format("user {} {} ", user->name, user->is_enabled ? "on" : "off");
      if (users.is_nopass(*user)) line += "nopass ";
      for (std::size_t left = count_passwords(users, *user); left > 0; --left)
        line += fmt::format("#{} ", hidden_password);
      reply.bulk(line + users.rules_of(*user)->permissions_text());
    }
  });
}

void describe_user(const KvUsers& users, const User& user, RespWriter& reply) {
  const auto rules = users.rules_of(user);
  reply.map(6);
  reply.bulk("flags");
  reply.set(users.is_nopass(user) ? 2 : 1);
  reply.bulk(user.is_enabled ? "on" : "off");
  if (users.is_nopass(user)) reply.bulk("nopass");
  reply.bulk("passwords");
  reply.array(count_passwords(users, user));
  for (std::size_t left = count_passwords(users, user); left > 0; --left)
    reply.bulk(hidden_password);
  for (const auto& [name, text] : {std::pair{"commands", rules->commands_text()},
                                   {"keys", rules->keys_text()},
                                   {"channels", rules->channels_text()}}) {
    reply.bulk(name);
    reply.bulk(text);
  }
  reply.bulk("selectors");
  reply.array(0);
}

void acl_getuser(KvConnection& connection, Args args, RespWriter&) {
  const std::string name(args[2].substr(0, max_user_name_bytes + 1));
  read_users(connection, [name](const KvUsers& users, RespWriter& reply) {
    const User* user = users.find(name);
    user == nullptr ? reply.null() : describe_user(users, *user, reply);
  });
}

void acl_whoami(KvConnection& connection, Args, RespWriter& reply) {
  reply.bulk(connection.access().authorization().user);
}

void refuse_arguments(std::string_view subcommand, RespWriter& reply) {
  reply.error(fmt::format("ERR unknown subcommand or wrong number of arguments for '{}'. Try ACL HELP.", subcommand));
}

// ACL CAT [category]
void acl_cat(KvConnection&, Args args, RespWriter& reply) {
  if (args.size() > 3) return refuse_arguments(args[1], reply);
  std::vector<std::string_view> names;
  if (args.size() == 2) {
    names.assign(category_names().begin(), category_names().end());
  } else if (const auto category = find_category(args[2])) {
    for (const CategorizedCommand& command : categorized_commands()) {
      if ((command.categories & *category) != 0) names.push_back(command.spec->name);
    }
  } else {
    return reply.error(fmt::format("ERR Unknown category '{}'", args[2].substr(0, 128)));
  }
  reply.array(names.size());
  for (const std::string_view name : names)
    reply.bulk(name);
}

// ACL GENPASS [bits]
void acl_genpass(KvConnection&, Args args, RespWriter& reply) {
  if (args.size() > 3) return refuse_arguments(args[1], reply);
  const auto bits = args.size() == 3 ? parse_integer(args[2]) : 256;
  if (!bits) return reply.error(errors::not_an_integer);
  if (*bits < 1 || *bits > 4096) {
    return reply.error(
        "ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to 4096");
  }
  const auto digits = static_cast<std::size_t>((*bits + 3) / 4);
  std::string password;
  while (password.size() < digits) {
    std::array<unsigned char, 32> random{};
    if (::getentropy(random.data(), random.size()) != 0) return reply.error("ERR the system gives no random numbers");
    for (const unsigned char byte : random)
      password += fmt::format("{:02x}", byte);
  }
  reply.bulk(password.substr(0, digits));
}

// ACL DRYRUN user command [argument ...]
void acl_dryrun(KvConnection& connection, Args args, RespWriter& reply) {
  const KvUsers& users = connection.server().users();
  const User* user = users.find(args[2]);
  if (user == nullptr) return reply.error(fmt::format("ERR User '{}' not found", args[2].substr(0, 128)));
  const Args asked = args.subspan(3);
  const CommandSpec* command = CommandTable::get().find_in(asked);
  if (command == nullptr) return reply.error(fmt::format("ERR Command '{}' not found", asked[0].substr(0, 128)));
  if (!command->takes(asked.size()))
    return reply.error(fmt::format("ERR wrong number of arguments for '{}' command", command->name));
  const auto denial = users.rules_of(*user)->denial(*command, asked);
  if (!denial) return reply.ok();
  if (denial->channel) {
    return reply.bulk(fmt::format("User {} has no permissions to access the '{}' channel", user->name,
                                  denial->channel->substr(0, 128)));
  }
  reply.bulk(
      denial->key
          ? fmt::format("User {} has no permissions to access the '{}' key", user->name, denial->key->substr(0, 128))
          : fmt::format("User {} has no permissions to run the '{}' command", user->name, command->name));
}

void acl_save(KvConnection&, Args, RespWriter& reply) { reply.ok(); }

void acl_load(KvConnection&, Args, RespWriter& reply) {
  reply.error("ERR keelkv has no ACL file: the cluster stores its users, and ACL SETUSER changes them");
}

void acl_log(KvConnection&, Args, RespWriter& reply) {
  reply.error("ERR keelkv writes refusals to its log, with the subject 'audit', and counts them in INFO stats");
}

const CommandSpec acl_subcommands[] = {
    {"acl|cat", -2, acl_cat, {}, "server", "Lists the categories, or the commands in one: CAT [category]."},
    {"acl|deluser", -3, acl_deluser, {}, "server", "Deletes users, and revokes their certificates."},
    {"acl|dryrun", -4, acl_dryrun, {}, "server", "Says whether a user may run a command: DRYRUN user command ..."},
    {"acl|genpass", -2, acl_genpass, {}, "server", "Returns a random password: GENPASS [bits]."},
    {"acl|getuser", 3, acl_getuser, {}, "server", "Describes a user."},
    {"acl|help", 2, list_subcommands, {}, "server", "Lists the subcommands."},
    {"acl|list", 2, acl_list, {}, "server", "Describes all users, as rules."},
    {"acl|load", 2, acl_load, {}, "server", "Refused: there is no ACL file."},
    {"acl|log", -2, acl_log, {}, "server", "Refused: see the audit lines in the node's log."},
    {"acl|save", 2, acl_save, {}, "server", "Accepted without effect: every change is durable at once."},
    {"acl|setuser", -3, acl_setuser, {}, "server", "Adds or changes a user on all nodes: SETUSER user [rule ...]."},
    {"acl|users", 2, acl_users, {}, "server", "Lists the users' names."},
    {"acl|whoami", 2, acl_whoami, {}, "server", "Returns the connection's user."},
};

const CommandSpec acl_table[] = {
    {"acl",
     -2,
     SessionHandler{nullptr},
     {},
     "server",
     "Users and their permissions.",
     Cost::arguments,
     acl_subcommands},
};

}  // namespace

std::span<const CommandSpec> acl_commands() { return acl_table; }

}  // namespace keelkv
