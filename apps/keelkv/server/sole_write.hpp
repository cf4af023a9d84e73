#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "keel/base/error.hpp"
#include "keel/base/time.hpp"
#include "keelkv/data/release.hpp"
#include "keelkv/namespace.hpp"

namespace keelkv {

// A copy of a connection's write while it is the only one in flight, to submit it again if a change of the leader has
// discarded it. Few libraries retry after TRYAGAIN, and a worker that gets it may drop the job that it has taken. With
// several writes in flight, a repeated one could overtake the others.
class SoleWrite {
 public:
  // `list_version` is that of the access list that has authorized the write.
  void keep(std::string_view entry, Instant deadline, std::uint64_t list_version) {
    if (entry.size() > largest) return forget();
    entry_.assign(entry);
    deadline_ = deadline;
    is_repeated_ = false;
    list_version_ = list_version;
  }
  void forget() { entry_.capacity() > usual ? release(entry_) : entry_.clear(); }

  // Whether the write may be submitted again after this error.
  [[nodiscard]] bool may_repeat(ErrorCode code, Instant now, std::uint64_t list_version) const {
    const bool is_void = code == ErrorCode::discarded || code == ErrorCode::not_leader ||
                         code == ErrorCode::wrong_term || code == ErrorCode::no_leader;
    return is_void && !entry_.empty() && now < deadline_ && list_version == list_version_;
  }
  // The time to wait before the next repetition: none before the first.
  [[nodiscard]] Duration next_pause() { return std::exchange(is_repeated_, true) ? pause : Duration(); }
  [[nodiscard]] std::string_view entry() const { return entry_; }
  [[nodiscard]] Instant deadline() const { return deadline_; }
  [[nodiscard]] std::size_t memory() const { return entry_.capacity(); }

 private:
  static constexpr Duration pause = std::chrono::milliseconds(20);
  static constexpr std::size_t largest = 1u << 20;
  static constexpr std::size_t usual = 4u << 10;  // a larger buffer is freed

  std::string entry_;  // empty: none
  Instant deadline_;
  bool is_repeated_ = false;
  std::uint64_t list_version_ = 0;
};

}  // namespace keelkv
