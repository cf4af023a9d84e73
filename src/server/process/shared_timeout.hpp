#pragma once

#include "keel/node/node.hpp"
#include "runtime/transport/tcp/tcp_hub.hpp"

namespace keel {

// Keeps a transport's silence timeout at the election timeout that the members share, or at `own` if they share none.
class SharedTimeout final : public Observer {
 public:
  SharedTimeout(TcpHub& transport, Duration own, const Configuration& current) : transport_(transport), own_(own) {
    follow(current);
  }

  [[nodiscard]] EventMask wants() const override { return bit_of<ConfigurationInForce>(); }
  void on_event(const Event& event) override {
    if (const auto* changed = std::get_if<ConfigurationInForce>(std::get_if<RaftEvent>(&event.what)))
      follow(*changed->configuration);
  }

 private:
  void follow(const Configuration& configuration) {
    transport_.set_silence_timeout(configuration.settings.election_timeout.value_or(own_));
  }

  TcpHub& transport_;
  Duration own_;
};

}  // namespace keel
