#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "keel/base/ids.hpp"
#include "keel/port/completion.hpp"
#include "runtime/net/network.hpp"
#include "runtime/port/scoped_timer.hpp"
#include "server/admin/admin_client.hpp"

namespace keel {

// Error: `invalid`.
[[nodiscard]] Result<net::Address> address_of(const AdminAddress& admin);

// An admin port, and how to encrypt a connection to it. `address.tls` is not looked at.
struct AdminTarget {
  AdminAddress address;
  net::Protect protect = {};
  // The request is sent in plain text if the port answers no handshake, but does answer a health check in plain text.
  bool is_tls_optional = false;
  // A slow TLS handshake extends the call's timeout. This is for timeouts that no user can set.
  bool waits_for_handshake = false;
  // Set if this is no admin port, but the port for peers of this server.
  NodeId peer = {};
};

// One request to an admin port, on an event loop: what `ask_admin` does without waiting. If this object is destroyed
// first, `done` is never called; `done` may destroy it.
class AdminCall {
 public:
  AdminCall(net::Network& network, const AdminTarget& port, std::string_view target,
            std::optional<std::string_view> change, Duration timeout, Completion<AdminReply> done);
  ~AdminCall() { cancel(); }
  AdminCall(const AdminCall&) = delete;
  AdminCall& operator=(const AdminCall&) = delete;

 private:
  class Exchange;

  void time_out_after(Duration time, bool waits_for_handshake);
  void connect_after(Duration pause);
  void connect();
  void on_missing_tls(const Error& why);
  void on_reply(AdminReply reply);
  void start_over();
  void finish(Result<AdminReply> reply);
  void cancel();

  net::Network& network_;
  const Result<net::Address> address_;
  net::Protect protect_;
  const std::string probe_;           // a request without credentials; empty if TLS is not optional
  std::optional<Error> missing_tls_;  // set while the probe is in progress
  const std::string request_;
  Completion<AdminReply> done_;
  ScopedTimer deadline_{network_.executor()};
  ScopedTimer next_lookup_{network_.executor()};
  std::shared_ptr<Exchange> exchange_;  // null until the host's addresses are known
};

// Whether an admin port refused a request with this code.
[[nodiscard]] bool is_refused_with(const AdminReply& reply, ErrorCode code);
// Whether an admin port refused a request for a missing or wrong token. Use this only to choose the advice to a person.
[[nodiscard]] bool is_about_token(const AdminReply& reply);
// Why an admin port refused a request, in words for a person.
[[nodiscard]] std::string refusal_in(const AdminReply& reply);

}  // namespace keel
