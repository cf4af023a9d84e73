#pragma once

#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "keel/replica/options.hpp"
#include "runtime/port/scoped_timer.hpp"
#include "runtime/transport/tcp/peer_guard.hpp"
#include "server/access/audit_log.hpp"
#include "server/access/node_certificates.hpp"
#include "server/access/passwords.hpp"
#include "server/access/reloaded.hpp"
#include "server/access/revocations.hpp"
#include "server/access/rights.hpp"
#include "server/group/platform.hpp"

namespace keel {

// What all ports of a host share to let callers in: the certificates, the access list in force, the workers and the
// audit log. Lives on the platform's executor, and must outlive the ports.
class Guard final : public Observer {
 public:
  // The subscriber's callback is no longer called once its Subscription is dropped.
  using Subscription = std::shared_ptr<std::function<void()>>;
  using Confirm = std::function<void(Completion<Index>)>;

  // Errors: `invalid`, `unsupported`, for the person who chose the options. Reads the files, so it blocks.
  static Result<std::unique_ptr<Guard>> open(const ReplicaOptions& options, Platform& platform, const EventLog& log);

  // Starts to use the node's configuration; add this object to the node's observers. `confirm` completes once the node
  // has the leader's list. Error: `invalid` if the configuration requires TLS, and this node has none.
  Result<void> follow(std::shared_ptr<const Configuration> configuration, std::string cluster, Confirm confirm = {});
  void stop();

  [[nodiscard]] bool has_tls() const { return certificates_ != nullptr; }
  [[nodiscard]] bool requires_tls() const { return requires_tls_by(access()); }
  // Null without TLS.
  [[nodiscard]] std::shared_ptr<const tls::Context> context() const {
    return has_tls() ? certificates_->context() : nullptr;
  }
  // The result is valid until the current task ends.
  [[nodiscard]] Trust trust() const { return trust_by(*configuration_); }
  [[nodiscard]] Trust trust_by(const Configuration& members) const;
  [[nodiscard]] const AccessList& access() const { return configuration_->access; }
  // A counter that changes with the access list. Subscribers are called later, so compare it before relying on an
  // earlier access decision.
  [[nodiscard]] std::uint64_t list_version() const { return list_version_; }
  [[nodiscard]] const SeenCertificates& seen() const { return seen_; }

  struct Port {
    std::string name;             // for the audit log: "the admin port"
    std::size_t max_connections;  // limit on connections that wait for their handshake
    bool is_for_peers = false;
  };
  // The callback for a listener. With TLS, `accepted` gets a connection only after its handshake, or its first bytes of
  // plain text.
  [[nodiscard]] net::Accepted accepting(Port port, net::Accepted accepted);
  // Adds TLS to an outgoing connection to a peer. The peer's certificate is checked with its Hello.
  [[nodiscard]] std::unique_ptr<net::Stream> dial_peer(std::unique_ptr<net::Stream> stream,
                                                       CertificateChoice choice = {});
  // Requires `has_tls()`.
  [[nodiscard]] OlderCertificates& older() { return certificates_->older(); }
  // How a joining node encrypts its connection to a member's admin port; empty without TLS.
  [[nodiscard]] net::Protect joining();

  // Returns a port's rules, whose tokens are reloaded from `token_file`; there are no tokens without a file. The result
  // lives as long as this object. Error: `invalid`.
  [[nodiscard]] Result<const PortRules*> rules_for(const std::string& token_file, UserRole token_role, bool is_local);
  // Identifies the caller with `caller_of`. Subscribers are called when the caller's certificate expires.
  [[nodiscard]] Result<Caller> identify(const Login& login, const PortRules& rules);
  // Checks a password, and returns `login` with its user. Error: `denied`, the same for an unknown user. `done` runs
  // later.
  [[nodiscard]] net::Worker::Ticket sign_in(Login login, std::string user, std::string_view password,
                                            Completion<Login> done);
  // Checks the role, and then asks ReplicaOptions::authorize. Error: `denied`.
  [[nodiscard]] Result<void> authorize(const AccessRequest& request, UserRole needed) const;
  // `recheck` is called when `identify` may answer differently than before.
  [[nodiscard]] Subscription subscribe(std::function<void()> recheck);

  [[nodiscard]] AuditLog& audit() { return audit_; }
  [[nodiscard]] Passwords& passwords() { return passwords_; }
  void add_metrics(MetricsText& out) const;

  [[nodiscard]] EventMask wants() const override { return bit_of<ConfigurationInForce>(); }
  void on_event(const Event& event) override;

 private:
  struct TokenFile {
    PortRules rules;
    std::optional<Reloaded<std::vector<std::string>>> file;
  };

  Guard(const ReplicaOptions& options, Platform& platform, const EventLog& log);
  [[nodiscard]] bool requires_tls_by(const AccessList& list) const;
  void note_certificate(const std::string& user, WallTime issued);
  void warn_of_idle_options(const ReplicaOptions& options);
  void watch_time();
  void notify_soon();

  Platform& platform_;
  Executor& executor_ = platform_.executor();
  const TlsMode mode_;
  const std::function<bool(const AccessRequest&)> authorize_;
  std::string cluster_;
  Confirm confirm_;
  std::shared_ptr<const Configuration> configuration_ = std::make_shared<Configuration>();
  std::uint64_t list_version_ = 0;
  SeenCertificates seen_;
  AuditLog audit_;
  const std::shared_ptr<net::Worker> handshakes_;
  net::Worker slow_work_;  // passwords and files, so that neither holds up a peer's handshake
  Passwords passwords_{slow_work_};
  std::unique_ptr<NodeCertificates> certificates_;  // null without TLS
  std::list<TokenFile> token_files_;
  std::vector<std::weak_ptr<std::function<void()>>> subscribers_;
  // The earliest expiry among the certificates that were identified since the subscribers were last called.
  WallTime first_expiry_ = WallTime::max();
  ScopedTimer clock_timer_{executor_};
  ScopedTimer notify_timer_{executor_};
  bool is_stopped_ = false;
};

// Refuses options that would leave a port less protected than they ask for. Error: `invalid`.
[[nodiscard]] Result<void> check_security_options(const ReplicaOptions& options);

}  // namespace keel
