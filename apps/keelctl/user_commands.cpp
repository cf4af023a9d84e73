// keelctl user: the users that a running cluster knows.
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstdio>
#include <string>

#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "core/base/json.hpp"
#include "core/base/text.hpp"
#include "core/base/token_file.hpp"
#include "keel/base/error.hpp"
#include "keelctl/admin_nodes.hpp"
#include "keelctl/commands.hpp"
#include "keelctl/output.hpp"
#include "runtime/tls/identity.hpp"
#include "server/access/passwords.hpp"

namespace keelctl {
namespace {

using keel::ErrorCode;
using keel::Result;

// Turns the terminal's echo off while this object lives, or until a signal ends the program.
class HiddenInput {
 public:
  HiddenInput() {
    ::tcgetattr(STDIN_FILENO, &usual);
    termios hidden = usual;
    hidden.c_lflag = (hidden.c_lflag & ~static_cast<tcflag_t>(ECHO)) | ECHONL;
    for (const int signal : signals)
      (void)std::signal(signal, end_program);
    ::tcsetattr(STDIN_FILENO, TCSANOW, &hidden);
  }
  ~HiddenInput() {
    ::tcsetattr(STDIN_FILENO, TCSANOW, &usual);
    for (const int signal : signals)
      (void)std::signal(signal, SIG_DFL);
  }
  HiddenInput(const HiddenInput&) = delete;
  HiddenInput& operator=(const HiddenInput&) = delete;

 private:
  static void end_program(int signal) {
    ::tcsetattr(STDIN_FILENO, TCSANOW, &usual);
    (void)std::signal(signal, SIG_DFL);
    (void)std::raise(signal);
  }

  static constexpr std::array signals{SIGINT, SIGTERM, SIGQUIT};
  static inline termios usual{};
};

// Overlong input is truncated, but remains too long to be accepted as a password.
std::string read_input(bool one_line) {
  std::string bytes;
  for (int next = 0; bytes.size() < keel::max_secret_file_bytes && (next = std::getchar()) != EOF;) {
    if (one_line && next == '\n') break;
    bytes += static_cast<char>(next);
  }
  return keel::secret_in(bytes).value_or(keel::SecretLine()).tidy;
}

Result<std::string> ask_twice() {
  const HiddenInput hidden;
  fmt::print(stderr, "New password: ");
  std::string first = read_input(true);
  if (first.empty()) return first;
  fmt::print(stderr, "The same again: ");
  if (read_input(true) == first) return first;
  return keel::fail(ErrorCode::invalid, "nothing was changed: the two passwords differ");
}

Result<std::string> password_in(const std::string& file) {
  if (file == "-") return ::isatty(STDIN_FILENO) == 1 ? ask_twice() : read_input(false);
  const auto line = keel::read_secret(file, "password");
  if (!line) return std::unexpected(line.error());
  return line->tidy;
}

// Reads a password from the first line of a file, without surrounding whitespace. "-" is standard input; on a terminal,
// the user is asked twice with echo turned off. Error: `invalid`, which never quotes the password.
Result<std::string> read_new_password(const std::string& file) {
  auto password = password_in(file);
  if (!password) return password;
  if (password->empty())
    return keel::fail(ErrorCode::invalid, "the new password is empty; to remove a password, use --no-password");
  if (password->size() > keel::Passwords::max_password_bytes || keel::escape_controls(*password) != *password) {
    return keel::fail(ErrorCode::invalid,
                      fmt::format("the new password must be at most {} bytes of UTF-8, without control characters",
                                  keel::Passwords::max_password_bytes));
  }
  return password;
}

struct UserFlags {
  AdminFlags admin;
  std::string name;
  std::string role;
  std::string new_password_file;
  bool ask_password = false;
  bool no_password = false;
  bool enable = false;
  bool disable = false;
  bool remove = false;  // set by the command
  bool force = false;
};

int list_users(const UserFlags& flags) {
  const auto nodes = AdminNodes::of(flags.admin);
  if (!nodes) return print_error(nodes.error());
  const auto member = nodes->find_member();
  if (!member) return print_error(member.error());
  const AdminAnswer access = nodes->ask(*member, "/access");
  if (!access.text) return print_error(access.text.error());
  const auto users = access.objects("users");
  if (!flags.admin.json) {
    say_line(users.empty() ? "no users; one with a certificate needs no entry here"
                           : fmt::format("{:<24} {:<6} {:<9} {}", "user", "role", "state", "passwords"));
  }
  for (const boost::json::object& user : users) {
    const std::string_view rules = word_in(user, "rules");
    say_line(flags.admin.json ? boost::json::serialize(user)
                              : fmt::format("{:<24} {:<6} {:<9} {}{}{}", word_in(user, "name"), word_in(user, "role"),
                                            is_true_in(user, "enabled") ? "enabled" : "disabled",
                                            number_in(user, "passwords"), rules.empty() ? "" : "  rules: ", rules));
  }
  return 0;
}

struct UserRequest {
  keel::JsonObject body;
  std::vector<std::string> changes;  // descriptions for the final message
};

// Builds the request from the flags, except for a new password.
Result<UserRequest> request_of(const UserFlags& flags) {
  if (auto good = keel::validate_user_name(flags.name); !good) return std::unexpected(good.error());
  if (keel::escape_controls(flags.name) != flags.name)
    return keel::fail(ErrorCode::invalid, "invalid user name: expected UTF-8 without control characters");
  UserRequest request;
  const auto add = [&](std::string_view field, const auto& value, std::string words) {
    request.body.add(field, value);
    request.changes.push_back(std::move(words));
  };
  request.body.add("name", flags.name).add("force", flags.force);
  if (!flags.role.empty()) {
    const auto role = keel::tls::parse_role(flags.role);
    if (!role) return std::unexpected(role.error());
    add("role", to_string(*role), fmt::format("role {}", to_string(*role)));
  }
  if (flags.enable || flags.disable) add("enabled", flags.enable, flags.enable ? "enabled" : "disabled");
  if (flags.no_password) add("password", "", "no password");
  if (flags.remove) add("remove", true, "removed");
  return request;
}

int change_user(const UserFlags& flags) {
  auto request = request_of(flags);
  if (!request) return print_error(request.error());
  const bool sets_password = flags.ask_password || !flags.new_password_file.empty();
  if (!flags.remove && !sets_password && !flags.admin.password_file.empty() && flags.admin.user.empty()) {
    return print_error(
        {ErrorCode::invalid, "--password-file is your own password, with --user; to set one, use --new-password-file"});
  }
  if (request->changes.empty() && !sets_password) {
    return print_error({ErrorCode::invalid,
                        "nothing to change: expected --role, --ask-password, --new-password-file, --no-password, "
                        "--enable or --disable"});
  }
  const auto nodes = AdminNodes::of(flags.admin);
  if (!nodes) return print_error(nodes.error());
  const auto member = nodes->find_member();
  if (!member) return print_error(member.error());
  if (sets_password) {
    const auto password = read_new_password(flags.ask_password ? "-" : flags.new_password_file);
    if (!password) return print_error(password.error());
    request->body.add("password", *password);
    request->changes.emplace_back("new password");
  }
  if (flags.remove || flags.disable) {
    const AdminAnswer access = nodes->ask(*member, "/access");
    if (!access.text) return print_error(access.text.error());
    const auto is_named = [&](const boost::json::object& user) { return word_in(user, "name") == flags.name; };
    const bool is_listed = std::ranges::any_of(access.objects("users"), is_named);
    if (!is_listed && flags.disable) request->changes.emplace_back("but was not in the list");
    if (!is_listed && flags.remove)
      request->changes = {"was not in the list; with TLS, certificates with this name are revoked"};
  }
  return say_done(nodes->ask(*member, "/users", request->body.text()), flags.admin,
                  fmt::format("user {}: {}", flags.name, fmt::join(request->changes, ", ")));
}

void add_user_changes(CLI::App& set, UserFlags& flags) {
  set.add_option("--role", flags.role, "What the user may do; a new user needs it. It replaces a certificate's role")
      ->option_text("read|write|admin|none");
  CLI::Option* const ask = set.add_flag("--ask-password", flags.ask_password,
                                        "Ask for the new password at the terminal, or read it from standard input");
  CLI::Option* const file =
      set.add_option("--new-password-file", flags.new_password_file, "File with the new password; - is standard input")
          ->option_text("FILE")
          ->excludes(ask);
  set.add_flag("--no-password", flags.no_password, "Remove the user's passwords")->excludes(ask, file);
  CLI::Option* const enable = set.add_flag("--enable", flags.enable, "Let a disabled user in again");
  set.add_flag("--disable", flags.disable, "Refuse the user's passwords and certificates")->excludes(enable);
  set.footer("What is not given stays as it is. --user and --password-file say who you are.");
}

}  // namespace

void add_user_commands(CLI::App& app, Chosen& chosen) {
  CLI::App* const user = app.add_subcommand("user", "List and change the users of a running cluster");
  user->require_subcommand(1);
  const auto listed = std::make_shared<UserFlags>();
  CLI::App* const list = user->add_subcommand("list", "Show the users, their roles, and how many passwords they have");
  add_admin_flags(*list, listed->admin);
  list->callback([listed, &chosen] { chosen = [listed] { return list_users(*listed); }; });

  for (const bool removes : {false, true}) {
    const auto flags = std::make_shared<UserFlags>();
    flags->remove = removes;
    CLI::App* const command =
        removes ? user->add_subcommand("remove", "Remove a user; with TLS, also revoke the certificates that it has")
                : user->add_subcommand("set", "Add or change a user");
    command->add_option("NAME", flags->name, "The user")->required()->option_text(" ");
    if (!removes) add_user_changes(*command, *flags);
    command->add_flag("--force", flags->force,
                      "Also if no administrator is left in the list, or a role replaces rules");
    add_admin_flags(*command, flags->admin);
    command->callback([flags, &chosen] { chosen = [flags] { return change_user(*flags); }; });
  }
}

}  // namespace keelctl
