#pragma once

#include "runtime/transport/tcp/tcp_hub.hpp"
#include "server/access/guard.hpp"
#include "server/admin/http_server.hpp"
#include "server/ports/group_admin.hpp"
#include "server/start/address_check.hpp"
#include "server/start/cluster_seeker.hpp"

namespace keel {

// Serves starting servers at the port for peers, so that a cluster needs no admin ports. The requests are those of the
// admin port, after `http_preamble`:
//
//   GET /join?start=1   a Standing, without a verdict
//   GET /join           an Invitation
//   POST /members       only the join of a member whose new directory answers at its recorded address
//
// A caller needs what any peer needs, which is its own certificate if the cluster has TLS.
class PeerRoutes {
 public:
  struct Parts {
    GroupCore& group;
    net::Network& network;
    AddressCheck& addresses;
    TcpHub& hub;
    Guard& guard;
    GroupAdmin* groups = nullptr;     // null unless the group is a host's catalogue
    ClusterSeeker* seeker = nullptr;  // null if this server can only join through admin ports
  };
  explicit PeerRoutes(Parts parts);
  // Call this when the hub stops.
  void stop() { server_.stop(); }

 private:
  void handle(const AdminRequest& request, HttpServer::Answer answer);
  void tell_standing(const AdminRequest& request, HttpServer::Answer answer);
  void take_join(const AdminRequest& request, HttpServer::Answer answer);
  void change(const MemberChange& join, Index expected, HttpServer::Answer answer);

  const Parts parts_;
  Node& node_ = parts_.group.node();
  HttpServer server_;
};

}  // namespace keel
