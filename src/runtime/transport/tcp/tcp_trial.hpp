#pragma once

#include <memory>
#include <string>

#include "runtime/transport/tcp/tcp_connection.hpp"

namespace keel {

class TcpLink;

// Finds out whether this node and a peer accept each other's certificates, while the link keeps its working connection.
// The Hello of a trial expects its own sender. Every version judges the certificate first and then refuses such a Hello, so
// any answer but `denied` means that the certificate is good.
class TcpTrial final : public TcpConnection {
 public:
  TcpTrial(TcpHub& hub, TcpLink& link, std::unique_ptr<net::Stream> dialled);

  void start();

 private:
  void on_lost(const Error& why) override;
  void lost(const std::string& why) override { finish(RefusedCertificate::none, why); }
  void unreadable(const Error& error) override { lost(error.message); }
  void end() override { lost("the connection has ended"); }
  void keep_alive() override {}
  void on_welcome(ByteView bytes);
  void finish(RefusedCertificate refused, const std::string& why);

  TcpLink& link_;
  bool has_written_ = false;  // its Hello
};

}  // namespace keel
