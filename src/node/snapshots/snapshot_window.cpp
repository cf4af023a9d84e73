// The receiver asks for the pieces, so its disk sets the pace and the sender only queues requests. Several requests are
// in flight, so the round trip does not limit the speed.
#include "node/snapshots/snapshot_window.hpp"

#include <algorithm>
#include <utility>

namespace keel {
namespace {

constexpr std::uint64_t first_window = 128u << 10;
constexpr std::uint64_t pieces_per_window = 8;
constexpr std::size_t max_pieces = 1024;

}  // namespace

SnapshotWindow::SnapshotWindow(std::uint64_t snapshot_bytes, Limits limits)
    : snapshot_bytes_(snapshot_bytes), limits_(limits), window_(first_window) {
  limits_.buffered_bytes = std::max(limits_.buffered_bytes, first_window);
}

std::vector<SnapshotWindow::Request> SnapshotWindow::take_requests(Instant now) {
  if (const auto deadline = next_deadline(); deadline && now >= *deadline) time_out();
  if (in_flight_ == 0) timeout_from_ = now;
  std::vector<Request> requests;
  for (auto at = pieces_.begin(); in_flight_ < window_; ++at) {
    if (at == pieces_.end()) {
      if (!add_piece()) break;
      at = std::prev(pieces_.end());
    }
    Piece& piece = at->second;
    if (piece.state != State::wanted) continue;
    // The first piece is exempt from the limit, because the store needs it to continue.
    if (pieces_.size() >= max_pieces && at != pieces_.begin()) break;
    split(at, piece_bytes());
    set_state(piece, State::requested);
    piece.is_repeated = piece.number != 0;
    piece.number = ++last_number_;
    piece.requested_at = now;
    requests.push_back({at->first, piece.size});
  }
  if (in_flight_ > 0 && !silent_since_) silent_since_ = now;
  return requests;
}

void SnapshotWindow::receive(std::uint64_t offset, ByteView bytes, Instant now) {
  auto at = pieces_.find(offset);
  if (at == pieces_.end() || at->second.state == State::arrived) return;
  // An answer that is too large belongs to the request before, and measures nothing. One that is too early for a
  // repeated request may belong there too, so it sets no standard and shows no loss. But it counts as prompt, because a
  // small piece after a break does arrive sooner than the large ones before it.
  const Piece& first = at->second;
  const Duration round_trip = now - first.requested_at;
  const bool is_too_early = first.is_repeated && shortest_round_trip_ && round_trip < *shortest_round_trip_;
  if (first.state == State::requested && bytes.size() <= first.size) {
    adapt(is_too_early ? *shortest_round_trip_ : round_trip, bytes.size());
    safe_piece_ = now - timeout_from_ < limits_.timeout / 4 ? 2 * bytes.size() : 0;
    if (!is_too_early) repeat_before(first.number);
  }
  for (; at != pieces_.end() && !bytes.empty(); ++at) {
    Piece& piece = at->second;
    if (piece.state != State::arrived) {
      set_state(piece, State::wanted);  // so the rest of a short answer is requested again
      split(at, bytes.size());
      set_state(piece, State::arrived);
      piece.bytes.assign(bytes.begin(), bytes.begin() + piece.size);
    }
    bytes = bytes.subspan(std::min<std::size_t>(piece.size, bytes.size()));
  }
  timeout_from_ = now;
  silent_since_ = in_flight_ > 0 ? std::optional(now) : std::nullopt;
}

std::vector<std::byte> SnapshotWindow::take_bytes(std::size_t max_bytes) {
  if (pieces_.empty() || pieces_.begin()->second.state != State::arrived) return {};
  const ByteView rest = ByteView(pieces_.begin()->second.bytes).subspan(front_taken_);
  const ByteView wanted = rest.first(std::min(rest.size(), max_bytes));
  std::vector<std::byte> bytes(wanted.begin(), wanted.end());
  front_taken_ += bytes.size();
  if (bytes.size() == rest.size()) {
    pieces_.erase(pieces_.begin());
    front_taken_ = 0;
  }
  return bytes;
}

void SnapshotWindow::change_sender() {
  repeat_before(last_number_ + 1);
  window_ = first_window;
  window_before_break_ = 0;
  has_queued_ = false;
  shortest_round_trip_.reset();
  silent_since_.reset();
}

std::optional<Instant> SnapshotWindow::next_deadline() const {
  return in_flight_ == 0 ? std::nullopt : std::optional(timeout_from_ + limits_.timeout);
}

// If the sender's disk takes its time for each request, small pieces queue as long as large ones, and carry less.
std::uint32_t SnapshotWindow::piece_bytes() const {
  const std::uint64_t bytes =
      std::max(window_ / pieces_per_window, has_queued_ ? std::min(safe_piece_, window_ / 2) : 0);
  return static_cast<std::uint32_t>(std::clamp<std::uint64_t>(bytes, least_piece, most_piece));
}

// False at the end of the snapshot, and while the buffer is full.
bool SnapshotWindow::add_piece() {
  const std::uint64_t size = std::min<std::uint64_t>(piece_bytes(), snapshot_bytes_ - end_);
  const std::uint64_t buffered = pieces_.empty() ? 0 : end_ - pieces_.begin()->first;
  if (size == 0 || buffered + size > limits_.buffered_bytes) return false;
  pieces_.emplace(end_, Piece{.size = static_cast<std::uint32_t>(size)});
  end_ += size;
  return true;
}

// Makes the bytes of a wanted piece after its first `size` a piece of their own.
void SnapshotWindow::split(Pieces::iterator piece, std::size_t size) {
  if (piece->second.size <= size) return;
  const auto kept = static_cast<std::uint32_t>(size);
  pieces_.emplace(piece->first + kept, Piece{.size = piece->second.size - kept, .number = piece->second.number});
  piece->second.size = kept;
}

void SnapshotWindow::set_state(Piece& piece, State state) {
  if (piece.state == State::requested) in_flight_ -= piece.size;
  if (state == State::requested) in_flight_ += piece.size;
  piece.state = state;
}

// Counts the open requests that were sent before the one with this number as lost.
void SnapshotWindow::repeat_before(std::uint64_t number) {
  for (auto& [offset, piece] : pieces_) {
    if (piece.state == State::requested && piece.number < number) set_state(piece, State::wanted);
  }
}

// The connection is broken, or so slow that a piece takes longer than the timeout.
void SnapshotWindow::time_out() {
  repeat_before(last_number_ + 1);
  safe_piece_ = 0;
  if (window_before_break_ == 0) window_before_break_ = window_;
  window_ = std::max<std::uint64_t>(std::min(window_, first_window) / 2, least_piece);
}

void SnapshotWindow::adapt(Duration round_trip, std::uint64_t bytes) {
  const bool is_first = !shortest_round_trip_;
  shortest_round_trip_ = std::min(round_trip, shortest_round_trip_.value_or(round_trip));
  const Duration queued = round_trip - *shortest_round_trip_;
  has_queued_ = has_queued_ || queued >= limits_.timeout / 4;
  const std::uint64_t before_break = std::exchange(window_before_break_, 0);
  if (queued < limits_.timeout / 4) {
    window_ = std::min(std::max(window_ + bytes, is_first ? 0 : before_break / 2), limits_.buffered_bytes);
  } else if (queued > limits_.timeout / 2) {
    window_ = std::max<std::uint64_t>(window_ - std::min(window_, bytes / 2), least_piece);
  }
}

}  // namespace keel
