#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "keel-bench/cluster.hpp"
#include "keel-bench/load_meter.hpp"
#include "stores/storage/disk/write_ring.hpp"

namespace bench::sustained {

// The limit: one of three processes that do only what no durable replication can avoid. It has no elections,
// heartbeats, timeouts, snapshots or recovery, so it shows what the machine allows.
//
// Member 1 leads. Its loop sends each command in a checksummed record to both followers, and all three append it to a
// file that was filled before, with one durable write at a time. A command is committed when it is durable on the
// leader and one follower. Followers learn that from later records.
//
// A model runs until its process ends, and ends the process after an error.
class LimitModel {
 public:
  using Execute = std::function<void(std::string_view command)>;  // may be empty
  using Answer = std::function<void(std::span<const LoadMeter::Ticket>)>;

  // Returns when this member is connected. `execute` and `answer` are called on the model's thread.
  LimitModel(const Seat& seat, Execute execute);

  // On the leader. `answer` replaces that of earlier calls, and gets the tickets of the commands that were committed.
  void submit(std::span<const LoadMeter::Ticket> tickets,
              const std::function<std::string_view(const LoadMeter::Ticket&)>& command_for, Answer answer);

 private:
  struct Head {
    std::uint64_t checksum;  // of the rest of the record
    std::uint64_t bytes;
    std::uint64_t commit;
  };
  struct Calls {
    std::string records;
    std::vector<LoadMeter::Ticket> tickets;
    Answer answer;
  };

  void loop();
  void take_calls();
  void receive(std::size_t peer);
  void append(std::string_view records, std::uint64_t count);
  void start_write();
  void end_write(long result);
  void apply();

  const bool leads_;
  const Execute execute_;
  std::vector<int> peers_;  // the followers' sockets, or the leader's
  std::array<std::string, 2> received_;
  std::string buffer_ = std::string(1u << 20, '\0');
  int file_ = -1;
  const std::unique_ptr<keel::WriteRing> ring_ = keel::WriteRing::open();  // null: writes block the loop
  char* blocks_ = nullptr;                                                 // aligned for direct writes
  std::size_t file_end_ = 0;
  std::string unwritten_;
  std::string unapplied_;  // only with `execute_`

  // These count records. A write is in progress while `writing_` is greater than `durable_`.
  std::uint64_t last_ = 0;
  std::uint64_t writing_ = 0;
  std::uint64_t durable_ = 0;
  std::uint64_t commit_ = 0;  // on the leader: the most that a follower has acknowledged
  std::uint64_t applied_ = 0;

  Calls taken_;
  std::vector<LoadMeter::Ticket> waiting_;
  int bell_ = -1;
  std::mutex mutex_;  // guards `handed_`
  Calls handed_;
};

}  // namespace bench::sustained
