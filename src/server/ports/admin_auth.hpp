#pragma once

#include <functional>
#include <list>
#include <string>
#include <vector>

#include "server/access/access_editor.hpp"
#include "server/admin/request.hpp"

namespace keel {

// Decides who has sent a request to the admin port, and whether it is served.
class AdminAuth {
 public:
  static constexpr std::string_view port_name = "the admin port";
  static constexpr std::size_t max_signing_in = 16;  // half of the connections, so that health checks still get in

  struct Need {
    UserRole role = UserRole::none;  // none: anybody
    bool is_command = false;
    bool serves_joining = false;  // a node gets in too; the route must check that it only asks to join
    bool needs_leader = false;    // the caller is then judged by a list that the leader has confirmed
  };
  struct Admitted {
    Caller caller;
    Permit permit;  // judges the caller again
  };
  using Then = std::move_only_function<void(std::expected<Admitted, AdminAnswer>)>;

  AdminAuth(Executor& executor, GroupCore& group, Guard& guard, const PortRules& rules,
            std::vector<std::string> host_names)
      : node_(group.node()),
        guard_(guard),
        rules_(rules),
        host_names_(std::move(host_names)),
        confirmer_(executor, group) {}

  // `then` runs at once, unless there is a password to check or a list to confirm. The request must stay valid until
  // then.
  void admit(const AdminRequest& request, Need need, Then then);
  // Writes the refusal to the audit log, and returns the answer with status 403.
  [[nodiscard]] AdminAnswer deny(const AdminRequest& request, const Caller& caller, const Error& why);
  void stop() {
    signing_in_.clear();
    confirmer_.stop();
  }

 private:
  void confirm_and_judge(const AdminRequest& request, Need need, const Result<Login>& login, Then then);
  [[nodiscard]] Permit permit_for(const Login& login, UserRole needed);
  [[nodiscard]] std::expected<Caller, AdminAnswer> judge(const AdminRequest& request, Need need,
                                                         const Result<Login>& login);
  [[nodiscard]] AdminAnswer demand_credentials(const AdminRequest& request, const Result<Caller>& caller);

  const Node& node_;
  Guard& guard_;
  const PortRules& rules_;
  const std::vector<std::string> host_names_;
  std::list<net::Worker::Ticket> signing_in_;
  ListConfirmer confirmer_;
};

}  // namespace keel
