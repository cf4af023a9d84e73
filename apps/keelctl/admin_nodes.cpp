#include "keelctl/admin_nodes.hpp"

#include <algorithm>
#include <cstdlib>
#include <thread>

#include <boost/json/parse.hpp>
#include <fmt/format.h>

#include "client/credentials.hpp"
#include "common/option_names.hpp"
#include "core/base/text.hpp"
#include "core/base/words.hpp"
#include "keelctl/output.hpp"
#include "keelkv/config/addresses.hpp"
#include "runtime/tls/blocking.hpp"
#include "server/admin/admin_call.hpp"

namespace keelctl {

using keel::ErrorCode;
using keel::Result;

namespace {

constexpr auto query_patience = std::chrono::seconds(3);
constexpr auto change_patience = std::chrono::minutes(3);  // three of the longest election timeouts
constexpr auto election_patience = std::chrono::seconds(10);
constexpr auto look_interval = std::chrono::milliseconds(100);
constexpr std::size_t max_admin_ports = 256;  // each port is queried on its own thread

// Whether `value` was given as a flag and not by the environment variable. The environment holds defaults for all
// commands, so a command may ignore those, but not a flag.
bool was_typed(const std::string& value, const char* variable) {
  const char* const preset = std::getenv(variable);
  return !value.empty() && (preset == nullptr || value != preset);
}

// The caller's credentials from the flags. The host, the port and the TLS options are left empty.
Result<keel::AdminAddress> caller_in(const AdminFlags& flags) {
  keel::AdminAddress caller{.host = {}, .port = {}, .user = flags.user};
  if (!flags.token_file.empty()) {
    auto line = keel::read_presented_token(flags.token_file);
    if (!line) return std::unexpected(line.error());
    caller.token = std::move(*line);
  }
  if (flags.user.empty() && flags.password_file.empty()) return caller;
  const auto password = password_of(flags);
  if (!password) return std::unexpected(password.error());
  caller.password = password->tidy;
  if (caller.password.empty() && !flags.password_file.empty())
    return keel::fail(ErrorCode::invalid, keel::excerpt(flags.password_file) + " has no password");
  if (!caller.password.empty() && flags.user.contains(':'))
    return keel::fail(ErrorCode::invalid, "--user: HTTP cannot carry a name with ':'; give only the name here");
  return caller;
}

// Checks the caller's credentials in advance, so that a mistake is reported once and not for every node.
Result<void> check_caller(const keel::AdminAddress& caller, const AdminFlags& flags) {
  const auto loaded =
      keel::client::load_for_caller({.directory = flags.tls_directory}, caller.user, !caller.token.empty(),
                                    !caller.password.empty(), keel::tls::system_time());
  return loaded ? Result<void>() : std::unexpected(loaded.error());
}

}  // namespace

CLI::Option* add_admin_ports(CLI::App& command, AdminFlags& flags, const std::string& help) {
  CLI::Option* const ports =
      command.add_option("--admin", flags.addresses, help)->envname("KEELCTL_ADMIN")->option_text("HOST:PORT,...");
  ports->join();  // joins repeated flags with newlines, which also separate list items
  command
      .add_option("--token-file", flags.token_file,
                  "File with the admin token; default: the environment variable KEELCTL_TOKEN_FILE")
      ->envname("KEELCTL_TOKEN_FILE")
      ->option_text("FILE");
  command
      .add_option("--tls-dir", flags.tls_directory,
                  "Use TLS, with ca.crt and a user's certificate from here; default: KEELCTL_TLS_DIR")
      ->envname("KEELCTL_TLS_DIR")
      ->option_text("DIR");
  command
      .add_option("--user", flags.user,
                  "Who you are, by a password or by the certificate in --tls-dir; default: KEELCTL_USER")
      ->envname("KEELCTL_USER")
      ->option_text("NAME");
  command
      .add_option("--password-file", flags.password_file,
                  fmt::format("File with your password; default: the password in {}", password_variable))
      ->option_text("FILE");
  return ports;
}

Result<keel::SecretLine> password_of(const AdminFlags& flags) {
  if (!flags.password_file.empty()) return keel::read_secret(flags.password_file, "password");
  const char* const set = std::getenv(password_variable);
  return set == nullptr ? keel::SecretLine() : keel::SecretLine{.tidy = set, .exact = set};
}

Result<Endpoint> parse_endpoint(std::string_view text, std::string_view scheme, const AdminFlags& flags) {
  const std::string secure = fmt::format("{}s", scheme);
  const bool has_scheme = text.contains("://");
  const bool is_secure = has_scheme && keel::typed::same_name(text.substr(0, text.find("://")), secure);
  auto address = keelkv::parse_host_port(text, is_secure ? secure : scheme);
  if (!address) return std::unexpected(address.error());
  if (is_secure && flags.tls_directory.empty()) {
    return keel::fail(ErrorCode::invalid,
                      fmt::format("{} needs --tls-dir or KEELCTL_TLS_DIR: the directory with the cluster's ca.crt",
                                  keel::excerpt(text)));
  }
  return Endpoint{std::move(*address), {.directory = has_scheme && !is_secure ? "" : flags.tls_directory}};
}

Result<void> check_flags_are_used(const AdminFlags& flags, UsedFlags used) {
  if (!used.tls_directory && was_typed(flags.tls_directory, "KEELCTL_TLS_DIR")) {
    return keel::fail(ErrorCode::invalid,
                      "--tls-dir has no effect, because http:// and redis:// mean plain text: give only HOST:PORT, or "
                      "leave out --tls-dir");
  }
  if (!used.token_file && was_typed(flags.token_file, "KEELCTL_TOKEN_FILE"))
    fmt::print(stderr, "keelctl: warning: --token-file has no effect with a user's password or with --from\n");
  return {};
}

void add_admin_flags(CLI::App& command, AdminFlags& flags) {
  add_admin_ports(command, flags,
                  "Admin ports of the nodes to ask (required; default: the environment variable KEELCTL_ADMIN)")
      ->required();
  command.add_flag("--json", flags.json, "Print JSON, one object per line");
}

std::uint64_t number_in(const boost::json::object& fields, std::string_view name) {
  const auto* const value = fields.if_contains(name);
  boost::system::error_code not_a_number;
  return value == nullptr ? 0 : value->to_number<std::uint64_t>(not_a_number);
}

std::string_view word_in(const boost::json::object& fields, std::string_view name) {
  const auto* const value = fields.if_contains(name);
  return value != nullptr && value->is_string() ? std::string_view(value->get_string()) : std::string_view();
}

bool is_true_in(const boost::json::object& fields, std::string_view name) {
  const auto* const value = fields.if_contains(name);
  return value != nullptr && *value == true;
}

int say_done(const AdminAnswer& answer, const AdminFlags& flags, std::string_view changes) {
  if (!answer.text) return print_error(answer.text.error());
  const auto* const changed = answer.fields.if_contains("changed");
  const bool was_in_force = changed != nullptr && *changed == false;
  std::string_view note = was_in_force ? " (already so; nothing was changed)" : "";
  if (answer.fields.contains("revoked")) {
    note = was_in_force ? " (already so; revoked the certificates of this non-member)"
                        : " (revoked the certificates of this non-member)";
  }
  say_line(flags.json ? *answer.text : fmt::format("done: {}{}", changes, note));
  return 0;
}

std::vector<boost::json::object> AdminAnswer::objects(std::string_view name) const {
  std::vector<boost::json::object> found;
  const auto* const list = fields.if_contains(name);
  if (list == nullptr || !list->is_array()) return found;
  for (const boost::json::value& item : list->get_array()) {
    if (item.is_object()) found.push_back(item.get_object());
  }
  return found;
}

std::uint64_t AdminAnswer::number(std::string_view name) const { return number_in(fields, name); }

Result<AdminNodes> AdminNodes::of(const AdminFlags& flags) {
  const auto caller = caller_in(flags);
  if (!caller) return std::unexpected(caller.error());
  AdminNodes nodes;
  nodes.token_file_ = flags.token_file;
  const auto items = keel::typed::items_of(flags.addresses);
  if (items.size() > max_admin_ports)
    return keel::fail(ErrorCode::invalid, fmt::format("--admin names more than {} nodes", max_admin_ports));
  for (const std::string_view item : items) {
    const auto port = parse_endpoint(item, "http", flags);
    if (!port) return std::unexpected(port.error());
    if (std::ranges::count(nodes.nodes_, port->address.text(), &Node::name) > 0) continue;
    keel::AdminAddress address = *caller;
    address.host = port->address.host;
    address.port = std::to_string(port->address.port);
    address.tls = port->tls;
    // Without a password the user name only selects a certificate, which needs TLS.
    if (address.tls.directory.empty() && address.password.empty()) address.user.clear();
    nodes.nodes_.push_back({.name = port->address.text(), .address = std::move(address)});
  }
  if (nodes.nodes_.empty()) return keel::fail(ErrorCode::invalid, "--admin names no node");
  if (auto good = check_caller(*caller, flags); !good) return std::unexpected(good.error());
  const bool has_tls =
      std::ranges::any_of(nodes.nodes_, [](const Node& each) { return !each.address.tls.directory.empty(); });
  if (auto used = check_flags_are_used(flags, {.tls_directory = has_tls, .token_file = caller->password.empty()});
      !used)
    return std::unexpected(used.error());
  return nodes;
}

AdminAnswer AdminNodes::ask(std::size_t node, std::string_view target, std::optional<std::string_view> change,
                            std::optional<keel::Duration> timeout) const {
  const Node& asked = nodes_[node];
  AdminAnswer answer{.from = asked.name, .text = {}, .fields = {}};
  const auto refused = [&](ErrorCode code, std::string_view why) {
    answer.text = keel::fail(code, keel::apps::with_keelctl_flags(fmt::format("{}: {}", asked.name, why)));
    return std::move(answer);
  };
  auto reply =
      keel::ask_admin(asked.address, target, change, timeout.value_or(change ? change_patience : query_patience));
  // A malformed reply is reported as `failed`, because `corrupt` would make keelctl exit with the status for damaged
  // data.
  if (!reply && reply.error().code == ErrorCode::corrupt) return refused(ErrorCode::failed, reply.error().message);
  if (!reply && reply.error().code == ErrorCode::unsupported)
    return refused(ErrorCode::unsupported,
                   fmt::format("{}; for plain text, write http://{}", reply.error().message, asked.name));
  if (!reply) return refused(reply.error().code, reply.error().message);
  if (reply->status != 200) {
    const bool is_denied = reply->status == 401 || keel::is_refused_with(*reply, ErrorCode::denied);
    return refused(is_denied ? ErrorCode::denied : ErrorCode::failed, why_refused(asked.address, *reply));
  }
  boost::system::error_code error;
  boost::json::value value = boost::json::parse(reply->body, error);
  if (error || !value.is_object()) return refused(ErrorCode::failed, "unexpected reply: is this a Keel node?");
  answer.fields = std::move(value.get_object());
  answer.text = std::string(keel::typed::trimmed(reply->body));
  return answer;
}

std::string AdminNodes::why_refused(const keel::AdminAddress& address, const keel::AdminReply& reply) const {
  const bool has_tls = !address.tls.directory.empty();
  if (keel::is_about_token(reply) && !token_file_.empty())
    return fmt::format("wrong token: this node has another one than that in {} (--token-file)", token_file_);
  if (keel::is_about_token(reply)) {
    return fmt::format("a token is required: name its file in --token-file or KEELCTL_TOKEN_FILE{}",
                       has_tls ? "; or sign in with --user" : "");
  }
  if (reply.status == 404) return keel::refusal_in(reply) + "; this command may need a newer version of the node";
  const bool is_nameless = reply.status == 401 && address.user.empty();
  return keel::refusal_in(reply) + (is_nameless ? " (see --user, --tls-dir and --password-file)" : "");
}

std::future<AdminAnswer> AdminNodes::begin_asking(std::size_t node, std::string target) const {
  return std::async(std::launch::async, [this, node, target = std::move(target)] { return ask(node, target); });
}

std::vector<AdminAnswer> AdminNodes::ask_all(std::string_view target) const {
  std::vector<std::future<AdminAnswer>> asked;
  asked.reserve(nodes_.size());
  for (std::size_t node = 0; node < nodes_.size(); ++node)
    asked.push_back(begin_asking(node, std::string(target)));
  std::vector<AdminAnswer> answers;
  answers.reserve(asked.size());
  for (std::future<AdminAnswer>& answer : asked)
    answers.push_back(answer.get());
  return answers;
}

namespace {

Result<keel::NodeReport> report_in(const AdminAnswer& answer) {
  if (!answer.text) return std::unexpected(answer.text.error());
  auto report = keel::parse_report(*answer.text);
  if (!report) report.error().message = fmt::format("{}: {}", answer.from, report.error().message);
  return report;
}

}  // namespace

Result<keel::NodeReport> AdminNodes::report(std::size_t node) const { return report_in(ask(node, "/status")); }

std::vector<Result<keel::NodeReport>> AdminNodes::reports() const {
  const auto answers = ask_all("/status");
  std::vector<Result<keel::NodeReport>> reports;
  reports.reserve(answers.size());
  for (const AdminAnswer& answer : answers)
    reports.push_back(report_in(answer));
  return reports;
}

Result<std::size_t> AdminNodes::find_member() const {
  const auto deadline = std::chrono::steady_clock::now() + election_patience;
  while (true) {
    auto member = look_for_member();
    if (member || member.error().code != ErrorCode::no_leader || std::chrono::steady_clock::now() >= deadline)
      return member;
    std::this_thread::sleep_for(look_interval);
  }
}

// Nodes that are down are reported only if none answers: the others may be about to elect a leader.
Result<std::size_t> AdminNodes::look_for_member() const {
  const auto nodes = reports();
  if (const auto leader = leader_among(nodes)) return *leader;
  const auto knows_leader = [](const auto& node) { return node && node->leader != 0; };
  const auto member = std::ranges::find_if(nodes, knows_leader);
  if (member != nodes.end()) return static_cast<std::size_t>(member - nodes.begin());
  const auto down = std::ranges::find_if(nodes, [](const auto& node) { return !node; });
  if (std::ranges::none_of(nodes, [](const auto& node) { return node.has_value(); }))
    return std::unexpected(most_useful_error(nodes));
  return keel::fail(ErrorCode::no_leader,
                    "the cluster has no leader now" + (down == nodes.end() ? "" : "; " + down->error().message));
}

keel::Error most_useful_error(const std::vector<Result<keel::NodeReport>>& nodes) {
  const auto denied =
      std::ranges::find_if(nodes, [](const auto& node) { return node.error().code == ErrorCode::denied; });
  return (denied == nodes.end() ? nodes.front() : *denied).error();
}

std::optional<std::size_t> leader_among(const std::vector<Result<keel::NodeReport>>& nodes) {
  std::optional<std::size_t> leader;
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    if (!nodes[i] || nodes[i]->role != "leader") continue;
    if (!leader || nodes[i]->term > nodes[*leader]->term) leader = i;
  }
  return leader;
}

}  // namespace keelctl
