#pragma once

#include <memory>
#include <string>

#include "keel/node/node.hpp"
#include "keel/replica/admin.hpp"
#include "runtime/transport/tcp/tcp_hub.hpp"
#include "server/admin/command_body.hpp"
#include "server/admin/http_server.hpp"
#include "server/group/group_core.hpp"
#include "server/ports/access_routes.hpp"
#include "server/ports/admin_auth.hpp"
#include "server/ports/client_port.hpp"
#include "server/ports/connection_watch.hpp"
#include "server/ports/event_record.hpp"
#include "server/ports/group_admin.hpp"
#include "server/ports/node_view.hpp"
#include "server/ports/program_metrics.hpp"
#include "server/start/address_check.hpp"
#include "server/start/cluster_seeker.hpp"

namespace keel {

// Answers the requests to a replica's admin port. Lives on the replica's thread.
class Admin {
 public:
  // The replica's parts, which must outlive this object.
  struct Parts {
    std::string cluster;
    GroupCore& group;
    const TcpHub& peers;
    EventRecord& events;
    Platform& platform;
    Guard& guard;
    AccessEditor& editor;
    AddressCheck& addresses;
    const ClientPort* clients;         // null without a port for clients
    GroupAdmin* groups;                // null unless this is a keel::Host
    StateMachine* threaded = nullptr;  // null without ReplicaOptions::machine_thread
    ClusterSeeker* seeker = nullptr;   // null if this server can only join through admin ports
  };
  // Error: `invalid`, for the person who chose the address.
  static Result<std::unique_ptr<Admin>> open(AdminOptions options, Parts parts);

  // The replica hands over and stops soon: from now on it is not ready.
  void begin_closing() { is_closing_ = true; }
  // Closes all connections. May be called from inside a request.
  void stop() {
    server_.stop();
    auth_.stop();
    program_metrics_.stop();
    look_again_.cancel();
  }
  [[nodiscard]] const std::string& address() const { return address_; }  // numeric

 private:
  using Answer = HttpServer::Answer;
  struct Route;

  Admin(AdminOptions options, Parts parts, const PortRules& rules);
  void handle(const AdminRequest& request, Answer answer);
  void serve(const Route* route, const AdminRequest& request, const AdminAuth::Admitted& admitted, Answer answer);
  [[nodiscard]] bool asks_to_join(const AdminRequest& request, NodeId node) const;
  [[nodiscard]] GroupId group_in(CommandBody& body) const;

  AdminAnswer page(const AdminRequest& request);
  AdminAnswer health(const AdminRequest& request);
  AdminAnswer ready(const AdminRequest& request);
  AdminAnswer status(const AdminRequest& request);
  AdminAnswer redundancy(const AdminRequest& request);
  void metrics(const AdminRequest& request, Answer answer);
  AdminAnswer events(const AdminRequest& request);
  AdminAnswer join(const AdminRequest& request);
  void standing(const AdminRequest& request, Answer answer);
  AdminAnswer access(const AdminRequest& request);
  AdminAnswer groups(const AdminRequest& request);
  void recipes(const AdminRequest& request, Answer answer);
  void change_groups(const AdminRequest& request, Answer answer);
  void copy_groups(const AdminRequest& request, Answer answer);
  void transfer(const AdminRequest& request, Answer answer);
  void members(const AdminRequest& request, Answer answer);
  void change_members(std::vector<MemberChange> changes, const ChangeOptions& options, Answer answer);
  void accept_release(const AdminRequest& request, Answer answer);
  void verify(const AdminRequest& request, Answer answer);
  void backup(const AdminRequest& request, Answer answer);
  void backup_part(const AdminRequest& request, Answer answer);

  void watch_connections();
  [[nodiscard]] bool is_held_out() const;
  [[nodiscard]] bool was_removed() const;
  [[nodiscard]] std::string why_not_ready(const NodeStatus& status) const;
  [[nodiscard]] NodeView view();

  const AdminOptions options_;
  const Parts parts_;
  Node& node_ = parts_.group.node();
  AdminAuth auth_;
  AccessRoutes access_routes_{parts_.guard, parts_.editor, parts_.peers, node_.raft().options().id};
  ProgramMetrics program_metrics_{options_.metrics, parts_.threaded, parts_.platform.executor()};
  ConnectionWatch connections_;
  ScopedTimer look_again_{parts_.platform.executor()};
  const Instant started_;
  bool is_closing_ = false;
  HttpServer server_;
  std::string address_;
};

// The metrics of a replica: everything in GET /metrics but the program's own.
void add_metrics(const NodeView& view, const EventRecord& events, MetricsText& out);

}  // namespace keel
