#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

#include "node/identity/messenger.hpp"
#include "node/state/runtime.hpp"

namespace keel {

struct DataExchangeNeeds {
  Runtime& node;
  AppendGate* user_gate;
  Messenger& messenger;
  const Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// Carries the reads of this node's AppendGate to the gates of other members, and serves theirs.
class DataExchange final : private DataExchangeNeeds, public GateHost {
 public:
  explicit DataExchange(const DataExchangeNeeds& needs);

  void run();
  [[nodiscard]] static bool is_steady() { return true; }
  [[nodiscard]] std::optional<Instant> next_deadline() const;
  void end_all(const Error& why);
  void handle_request(NodeId from, const DataRequest& request);
  void handle_part(NodeId from, const DataPart& part);

  [[nodiscard]] Executor& loop() override { return node.executor(); }
  [[nodiscard]] std::vector<NodeId> sources() const override;
  void read_from(NodeId member, std::string_view name, std::uint64_t offset, std::size_t max_bytes,
                 Completion<DataPiece> done) override;

 private:
  struct Read {
    NodeId member;
    Instant deadline;
    Completion<DataPiece> done;
  };

  void end_read(std::uint64_t tag, Result<DataPiece> piece);

  std::map<std::uint64_t, Read> reads_;  // by tag
  std::uint64_t last_tag_;               // starts at a random value
  std::size_t served_ = 0;               // reads for other members that are in progress
};

}  // namespace keel
