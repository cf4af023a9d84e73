#pragma once

#include <cstddef>
#include <optional>

#include "keelkv/commands/command.hpp"
#include "keelkv/data/stream_value.hpp"

namespace keelkv::streams {

// The options of XADD and XTRIM that remove the oldest entries: MAXLEN | MINID [= | ~] threshold [LIMIT count].
//
// With "~", Redis removes only whole nodes of its tree. Here the entries are divided into blocks of the same size,
// counted from the present first entry, so the result depends only on the entries. Of 250 small entries, MAXLEN ~ 120
// removes one block of 100, and leaves 150.
class Trimming {
 public:
  // These numbers must never change, because all nodes must remove the same entries.
  static constexpr std::size_t entries_in_block = 100;
  static constexpr std::size_t bytes_in_block = 4096;  // a larger entry is a block of its own
  static constexpr std::size_t default_limit = 10'000;

  [[nodiscard]] static bool begins_with_option(Args rest);
  // Removes that option from the front. False if an error was replied.
  [[nodiscard]] bool take_option(Args& rest, RespWriter& reply);
  // Checks the combination of all options. False if an error was replied.
  [[nodiscard]] bool check(bool needs_threshold, RespWriter& reply) const;

  // Returns the number of removed entries.
  std::size_t apply(StreamValue& stream) const;

 private:
  [[nodiscard]] bool has_threshold() const { return max_length_ || min_id_; }

  std::optional<std::size_t> max_length_;
  std::optional<StreamId> min_id_;
  bool is_approximate_ = false;
  std::optional<std::size_t> limit_;  // 0: no limit
};

}  // namespace keelkv::streams
