#include "server/start/port_survey.hpp"

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include <fmt/format.h>

namespace keel {
namespace {

constexpr Duration between_lookups = std::chrono::milliseconds(5);
constexpr std::size_t max_addresses_of_name = 2 * max_members;

bool is_over_ipv6(const PortAnswer& answer) { return answer.port.address.host.contains(':'); }

std::string name_of_server(const AdminTarget& port) {
  return port.peer == nobody ? "" : fmt::format("node {} at ", port.peer.value());
}

Result<Standing> standing_in(const Result<AdminReply>& reply, const AdminTarget& port) {
  if (!reply && reply.error().code == ErrorCode::corrupt && port.peer != nobody)
    return fail(ErrorCode::corrupt, "no answer: it runs Keel 0.6 or earlier, requires TLS, or is another program");
  if (!reply) return std::unexpected(reply.error());
  return reply->status == 200 ? Standing::parse(reply->body) : fail(ErrorCode::denied, refusal_in(*reply));
}

}  // namespace

PortSurvey::PortSurvey(net::Network& network, std::vector<AdminTarget> ports, const StartQuestion& question,
                       Duration timeout, std::function<void()> changed)
    : network_(network),
      ports_(std::move(ports)),
      target_(question.target()),
      timeout_(timeout),
      changed_(std::move(changed)),
      answers_of_port_(ports_.size()) {
  timer_.after({}, [this] { look_up(); });
}

void PortSurvey::look_up() {
  for (std::size_t port = 0; port < ports_.size(); ++port) {
    if (!answers_of_port_[port].empty()) continue;
    const auto address = address_of(ports_[port].address);
    auto found = address ? network_.resolver().find(*address) : std::unexpected(address.error());
    if (!found && network_.executor().now() >= began_ + timeout_)
      found = fail(ErrorCode::timed_out, "the name server does not answer");
    if (found && *found && (*found)->size() > max_addresses_of_name)
      found = fail(ErrorCode::too_large, fmt::format("the name has more than {} addresses", max_addresses_of_name));
    found ? ask(port, *found) : timer_.after(between_lookups, [this] { look_up(); });
  }
  changed_();
}

void PortSurvey::ask(std::size_t port, const Result<net::Addresses>& found) {
  --pending_;
  const AdminAddress& given = ports_[port].address;
  if (!found) {
    answers_of_port_[port].push_back(answers_.size());
    return answers_.push_back(
        {ports_[port], name_of_server(ports_[port]) + given.host + ":" + given.port, std::unexpected(found.error())});
  }
  for (const net::Address& address : *found) {
    const auto same = std::ranges::find_if(answers_, [&](const PortAnswer& each) {
      return each.port.address.host == address.host && each.port.address.port == given.port;
    });
    const auto index = static_cast<std::size_t>(same - answers_.begin());
    answers_of_port_[port].push_back(index);
    if (same != answers_.end()) continue;
    const std::string name = name_of_server(ports_[port]) + (address.host == given.host ? "" : given.host + " at ");
    answers_.push_back({ports_[port], name + address.text(), fail(ErrorCode::timed_out, "no reply yet")});
    answers_.back().port.address.host = address.host;
    ++pending_;
    calls_.emplace_back(network_, answers_.back().port, target_, std::nullopt, timeout_,
                        [this, index](const Result<AdminReply>& reply) {
                          answers_[index].standing = standing_in(reply, answers_[index].port);
                          --pending_;
                          changed_();
                        });
  }
}

bool PortSurvey::has_answered(std::size_t port, bool over_ipv6) const {
  return std::ranges::any_of(answers_of_port_[port], [&](std::size_t index) {
    return answers_[index].standing && is_over_ipv6(answers_[index]) == over_ipv6;
  });
}

// A name such as localhost has addresses in both versions of IP, and its servers may listen in only one of them.
std::vector<PortAnswer> PortSurvey::answers() const {
  std::set<std::size_t> taken;
  std::vector<PortAnswer> all;
  for (std::size_t port = 0; port < ports_.size(); ++port) {
    for (const std::size_t index : answers_of_port_[port]) {
      const PortAnswer& answer = answers_[index];
      const bool is_unused = !has_answered(port, is_over_ipv6(answer)) && has_answered(port, !is_over_ipv6(answer)) &&
                             answer.standing.error().code != ErrorCode::denied;
      if (!is_unused && taken.insert(index).second) all.push_back(answer);
    }
  }
  return all;
}

}  // namespace keel
