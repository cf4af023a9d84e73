#pragma once

#include <chrono>
#include <cstdint>
#include <future>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <CLI/CLI.hpp>
#include <boost/json/object.hpp>

#include "core/base/token_file.hpp"
#include "keel/replica/report.hpp"
#include "runtime/net/address.hpp"
#include "server/admin/admin_client.hpp"

namespace keelctl {

// The flags that all commands for running nodes share.
struct AdminFlags {
  std::string addresses;  // HOST:PORT,...
  std::string token_file;
  std::string tls_directory;
  std::string user;  // who is calling
  std::string password_file;
  bool json = false;
};
void add_admin_flags(CLI::App& command, AdminFlags& flags);
// Adds only --admin and the flags that identify the caller. Returns the --admin option, which is not marked as
// required.
CLI::Option* add_admin_ports(CLI::App& command, AdminFlags& flags, const std::string& help);

inline constexpr const char* password_variable = "KEELCTL_PASSWORD";
// The caller's password, from --password-file or else from KEELCTL_PASSWORD. Empty if neither is set.
[[nodiscard]] keel::Result<keel::SecretLine> password_of(const AdminFlags& flags);

struct UsedFlags {
  bool tls_directory = false;
  bool token_file = false;
};
// Warns of a token that the command would ignore. Error: `invalid`, if it would ignore certificates.
[[nodiscard]] keel::Result<void> check_flags_are_used(const AdminFlags& flags, UsedFlags used);

struct Endpoint {
  keel::net::Address address;
  keel::TlsOptions tls;
};
// Parses an address that may begin with `scheme` ("http" or "redis") or its TLS form ("https" or "rediss"). TLS is used
// with --tls-dir, unless the address has the plain scheme. Error: `invalid`.
[[nodiscard]] keel::Result<Endpoint> parse_endpoint(std::string_view text, std::string_view scheme,
                                                    const AdminFlags& flags);

// What one node answered.
struct AdminAnswer {
  std::string from;  // the node's admin address
  keel::Result<std::string> text;
  boost::json::object fields;  // parsed from `text`; empty after an error

  // The value of a numeric field; 0 if the field is absent or not a number.
  [[nodiscard]] std::uint64_t number(std::string_view name) const;
  // The objects in a field that is a list.
  [[nodiscard]] std::vector<boost::json::object> objects(std::string_view name) const;
};
[[nodiscard]] std::uint64_t number_in(const boost::json::object& fields, std::string_view name);
[[nodiscard]] std::string_view word_in(const boost::json::object& fields, std::string_view name);
[[nodiscard]] bool is_true_in(const boost::json::object& fields, std::string_view name);
// Prints the answer to a request for these changes, and returns the exit status.
int say_done(const AdminAnswer& answer, const AdminFlags& flags, std::string_view changes);

// The admin ports that the flags name.
class AdminNodes {
 public:
  // Errors: `invalid` address, token, password or certificates; `unsupported`.
  static keel::Result<AdminNodes> of(const AdminFlags& flags);

  // Asks one node, or all at the same time. Errors name the address.
  [[nodiscard]] AdminAnswer ask(std::size_t node, std::string_view target, std::optional<std::string_view> change = {},
                                std::optional<keel::Duration> timeout = {}) const;
  [[nodiscard]] std::vector<AdminAnswer> ask_all(std::string_view target) const;
  // Asks on another thread. This object must outlive the future.
  [[nodiscard]] std::future<AdminAnswer> begin_asking(std::size_t node, std::string target) const;
  // The status of one node, or of all. Errors name the address.
  [[nodiscard]] keel::Result<keel::NodeReport> report(std::size_t node) const;
  [[nodiscard]] std::vector<keel::Result<keel::NodeReport>> reports() const;
  // The position of a node that accepts changes to the cluster: preferably the leader, otherwise any node that knows a
  // leader. Waits for an election. Errors: `no_leader`; the result of `most_useful_error` if no node answers.
  [[nodiscard]] keel::Result<std::size_t> find_member() const;
  [[nodiscard]] const keel::AdminAddress& address(std::size_t node) const { return nodes_[node].address; }
  [[nodiscard]] std::size_t size() const { return nodes_.size(); }

 private:
  struct Node {
    std::string name;
    keel::AdminAddress address;
  };
  [[nodiscard]] keel::Result<std::size_t> look_for_member() const;
  [[nodiscard]] std::string why_refused(const keel::AdminAddress& address, const keel::AdminReply& reply) const;

  std::vector<Node> nodes_;
  std::string token_file_;
};

// The error to report when all nodes have failed. Prefers `denied`, which tells the user more than a node that is down.
[[nodiscard]] keel::Error most_useful_error(const std::vector<keel::Result<keel::NodeReport>>& nodes);
// The position of the leader of the highest term; none if no node leads.
[[nodiscard]] std::optional<std::size_t> leader_among(const std::vector<keel::Result<keel::NodeReport>>& nodes);

}  // namespace keelctl
