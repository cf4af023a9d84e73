#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "keel/base/payload.hpp"
#include "keel/base/time.hpp"

namespace keel {

// The receiver's side of a snapshot transfer: decides which pieces to request, and puts the answers back in order.
//
// The window is the number of bytes that are requested and not yet answered. It doubles with each round trip until
// answers begin to queue, and shrinks while they queue for long. With a timeout of 1 s and a shortest round trip of 150
// ms:
//
//   an answer takes less than 400 ms    the window grows by the size of the answer
//   it takes more than 650 ms           the window shrinks by half of that size
//   it overtakes earlier requests       those are repeated at once
//   no answer for 1 s                   a small window probes the sender; the first prompt answer restores half of the old one
//
// A sender may answer with fewer bytes than requested, and may drop all waiting requests but the last.
class SnapshotWindow {
 public:
  struct Request {
    std::uint64_t offset = 0;
    std::uint32_t bytes = 0;
  };
  struct Limits {
    std::uint64_t buffered_bytes = 0;  // requested or received, and not yet taken
    Duration timeout{};
  };
  static constexpr std::uint32_t least_piece = 4u << 10;
  static constexpr std::uint32_t most_piece = 1u << 20;

  SnapshotWindow(std::uint64_t snapshot_bytes, Limits limits);

  // The requests to send now, in this order.
  [[nodiscard]] std::vector<Request> take_requests(Instant now);
  // Takes an answer, which must lie within the snapshot. Ignores the bytes that are here already.
  void receive(std::uint64_t offset, ByteView bytes, Instant now);
  // The next bytes of the snapshot, at most `max_bytes`. None if they have not arrived.
  [[nodiscard]] std::vector<std::byte> take_bytes(std::size_t max_bytes);
  // Another node sends from now on: all open requests are repeated.
  void change_sender();

  // How long open requests have gone without any answer.
  [[nodiscard]] Duration silence(Instant now) const { return silent_since_ ? now - *silent_since_ : Duration(); }
  // When `take_requests` repeats requests. Empty if none is open.
  [[nodiscard]] std::optional<Instant> next_deadline() const;

 private:
  enum class State : std::uint8_t { wanted, requested, arrived };
  struct Piece {
    std::uint32_t size = 0;
    State state = State::wanted;
    std::uint64_t number = 0;  // the sequence number of the piece's latest request; 0: never requested
    bool is_repeated = false;
    Instant requested_at{};
    std::vector<std::byte> bytes = {};
  };
  using Pieces = std::map<std::uint64_t, Piece>;

  [[nodiscard]] std::uint32_t piece_bytes() const;
  [[nodiscard]] bool add_piece();
  void split(Pieces::iterator piece, std::size_t size);
  void set_state(Piece& piece, State state);
  void repeat_before(std::uint64_t number);
  void time_out();
  void adapt(Duration round_trip, std::uint64_t bytes);

  std::uint64_t snapshot_bytes_;
  Limits limits_;
  Pieces pieces_;                // by offset, without gaps, up to `end_`
  std::uint64_t end_ = 0;        // no bytes from this offset on have been requested
  std::size_t front_taken_ = 0;  // bytes of the first piece that `take_bytes` has returned
  std::uint64_t window_;
  std::uint64_t window_before_break_ = 0;  // 0: the sender answers
  std::uint64_t safe_piece_ = 0;           // takes at most half a timeout, judging by the last answer; 0: not known
  bool has_queued_ = false;
  std::uint64_t in_flight_ = 0;
  std::uint64_t last_number_ = 0;
  std::optional<Duration> shortest_round_trip_;
  std::optional<Instant> silent_since_;
  Instant timeout_from_{};  // the last answer, or the first request since then
};

}  // namespace keel
