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

#include "keel/replica/admin_client.hpp"
#include "keel/replica/report.hpp"

namespace keelctl {

// The flags that all commands for running nodes share.
struct AdminFlags {
  std::string addresses;  // HOST:PORT,...
  std::string token_file;
  bool json = false;
};
void add_admin_flags(CLI::App& command, AdminFlags& flags);
// Only --admin, which is returned and not required, and --token-file.
CLI::Option* add_admin_ports(CLI::App& command, AdminFlags& flags, const std::string& help);

// What one node answered.
struct AdminAnswer {
  std::string from;  // its admin port
  keel::Result<std::string> text;
  boost::json::object fields;  // of `text`; empty after an error

  // A field; 0 if it is absent or no number.
  [[nodiscard]] std::uint64_t number(std::string_view name) const;
  // What to print after these changes of members or settings were done.
  [[nodiscard]] std::string done_text(std::string_view changes) const;
};
[[nodiscard]] std::uint64_t number_in(const boost::json::object& fields, std::string_view name);
[[nodiscard]] std::string_view word_in(const boost::json::object& fields, std::string_view name);

// The admin ports that the flags name.
class AdminNodes {
 public:
  // Errors: `invalid` address or token.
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
  // The position of a node that takes changes of the cluster: any that knows a leader, and best the leader itself. Waits
  // for an election. Errors:
  // `no_leader`; those of the first node, if none answers.
  [[nodiscard]] keel::Result<std::size_t> find_member() const;
  [[nodiscard]] const keel::AdminAddress& address(std::size_t node) const { return nodes_[node].address; }
  [[nodiscard]] std::size_t size() const { return nodes_.size(); }

 private:
  struct Node {
    std::string name;
    keel::AdminAddress address;
  };
  [[nodiscard]] keel::Result<std::size_t> look_for_member() const;
  [[nodiscard]] std::string why_unauthorized() const;

  std::vector<Node> nodes_;
  std::string token_file_;
};

// The position of the leader of the highest term; none if no node leads.
[[nodiscard]] std::optional<std::size_t> leader_among(const std::vector<keel::Result<keel::NodeReport>>& nodes);

}  // namespace keelctl
