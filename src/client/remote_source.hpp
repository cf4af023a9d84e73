#pragma once

#include <memory>

#include "client/connector.hpp"
#include "client/follow_protocol.hpp"
#include "client/log_source.hpp"

namespace keel::client {

// The log of a cluster, through a connection of its own: so batches delay no other call of the client, and the consumer
// can stay with any server.
class RemoteSource final : public LogSource {
 public:
  // `group`: 0 unless the servers are hosts.
  explicit RemoteSource(Connector& client, GroupId group = {})
      : group_(group), connector_(client.make_for_consumer(group)) {}
  ~RemoteSource() override { connector_->close(); }
  RemoteSource(const RemoteSource&) = delete;
  RemoteSource& operator=(const RemoteSource&) = delete;

  void read(Index from, std::size_t max_bytes, Duration wait, Duration timeout, Completion<LogPart> done) override;
  void hold(const std::string& name, Index from, Duration timeout, Completion<void> done) override;
  void read_snapshot(SnapshotPlace place, Index needed, std::size_t max_bytes, Duration timeout,
                     Completion<SnapshotBytes> done) override;
  [[nodiscard]] HistoryRecord history() const override { return connector_->history().current(); }
  void remember(HistoryId history) override { connector_->history().remember(history); }
  void announce() override;

 private:
  template <class T, class Decode>
  void ask(RequestKind kind, const FollowRequest& request, Duration timeout, Decode decode, Completion<T> done);

  const GroupId group_;
  const std::unique_ptr<Connector> connector_;
};

}  // namespace keel::client
