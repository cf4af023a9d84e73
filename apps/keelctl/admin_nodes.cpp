#include "keelctl/admin_nodes.hpp"

#include <algorithm>
#include <thread>

#include <boost/json/parse.hpp>
#include <fmt/format.h>

#include "admin/refusal.hpp"
#include "base/token_file.hpp"
#include "base/words.hpp"
#include "keelkv/config/addresses.hpp"

namespace keelctl {

using keel::ErrorCode;
using keel::Result;

namespace {

constexpr auto query_patience = std::chrono::seconds(3);
constexpr auto change_patience = std::chrono::minutes(3);  // three of the longest election timeouts
constexpr auto election_patience = std::chrono::seconds(10);
constexpr auto look_interval = std::chrono::milliseconds(100);
constexpr std::size_t max_admin_ports = 256;  // each is asked by a thread

}  // namespace

CLI::Option* add_admin_ports(CLI::App& command, AdminFlags& flags, const std::string& help) {
  CLI::Option* const ports =
      command.add_option("--admin", flags.addresses, help)->envname("KEELCTL_ADMIN")->option_text("HOST:PORT,...");
  ports->join();  // with line ends, which separate items too
  command
      .add_option("--token-file", flags.token_file,
                  "File with the admin token; default: the environment variable KEELCTL_TOKEN_FILE")
      ->envname("KEELCTL_TOKEN_FILE")
      ->option_text("FILE");
  return ports;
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

std::uint64_t AdminAnswer::number(std::string_view name) const { return number_in(fields, name); }

std::string AdminAnswer::done_text(std::string_view changes) const {
  const auto* const changed = fields.if_contains("changed");
  const bool was_in_force = changed != nullptr && *changed == false;
  return fmt::format("done: {}{}", changes, was_in_force ? " (already so; nothing was changed)" : "");
}

Result<AdminNodes> AdminNodes::of(const AdminFlags& flags) {
  AdminNodes nodes;
  std::string token;
  if (!flags.token_file.empty()) {
    auto line = keel::read_presented_token(flags.token_file);
    if (!line) return std::unexpected(line.error());
    token = std::move(*line);
  }
  nodes.token_file_ = flags.token_file;
  const auto items = keel::typed::items_of(flags.addresses);
  if (items.size() > max_admin_ports)
    return keel::fail(ErrorCode::invalid, fmt::format("--admin names more than {} nodes", max_admin_ports));
  for (const std::string_view item : items) {
    const auto address = keelkv::parse_host_port(item, "http");
    if (!address) return std::unexpected(address.error());
    if (std::ranges::count(nodes.nodes_, address->text(), &Node::name) > 0) continue;
    nodes.nodes_.push_back(
        {.name = address->text(),
         .address = {.host = address->host, .port = fmt::format("{}", address->port), .token = token}});
  }
  if (nodes.nodes_.empty()) return keel::fail(ErrorCode::invalid, "--admin names no node");
  return nodes;
}

AdminAnswer AdminNodes::ask(std::size_t node, std::string_view target, std::optional<std::string_view> change,
                            std::optional<keel::Duration> timeout) const {
  const Node& asked = nodes_[node];
  AdminAnswer answer{.from = asked.name, .text = {}, .fields = {}};
  const auto refused = [&](ErrorCode code, std::string_view why) {
    answer.text = keel::fail(code, fmt::format("{}: {}", asked.name, why));
    return std::move(answer);
  };
  auto reply =
      keel::ask_admin(asked.address, target, change, timeout.value_or(change ? change_patience : query_patience));
  // Not `corrupt`, which would end keelctl with the status for damaged data.
  if (!reply && reply.error().code == ErrorCode::corrupt) return refused(ErrorCode::failed, reply.error().message);
  if (!reply) return refused(reply.error().code, reply.error().message);
  if (reply->status == 401) return refused(ErrorCode::failed, why_unauthorized());
  if (reply->status != 200) return refused(ErrorCode::failed, keel::refusal_in(*reply));
  boost::system::error_code error;
  boost::json::value value = boost::json::parse(reply->body, error);
  if (error || !value.is_object()) return refused(ErrorCode::failed, "unexpected reply: is this a Keel node?");
  answer.fields = std::move(value.get_object());
  answer.text = std::string(keel::typed::trimmed(reply->body));
  return answer;
}

std::string AdminNodes::why_unauthorized() const {
  if (token_file_.empty()) return "a token is required: name its file in --token-file or KEELCTL_TOKEN_FILE";
  return fmt::format("wrong token: this node has another one than that in {} (--token-file)", token_file_);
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
    return std::unexpected(down->error());
  return keel::fail(ErrorCode::no_leader,
                    "the cluster has no leader now" + (down == nodes.end() ? "" : "; " + down->error().message));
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
