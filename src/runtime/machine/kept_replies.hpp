#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "core/raft/bytes.hpp"
#include "keel/port/durable_machine.hpp"

namespace keel {

// The name of one of the values in which a DurableMachine stores a table of sessions.
struct SessionValueName {
  std::uint64_t session = 0;  // 0: the table's own value
  std::uint64_t number = 0;   // of a reply, or of the last in a run; 0: the session's own value
  bool is_run = false;        // the value has several replies

  [[nodiscard]] static std::optional<SessionValueName> parse(std::string_view text);
  [[nodiscard]] std::string text() const;
  auto operator<=>(const SessionValueName&) const = default;
};

// The replies that one session's caller may ask for again, and the values in which a DurableMachine has them.
class KeptReplies {
 public:
  // What the replies count towards SessionLimits::reply_bytes.
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }
  // Null if the reply is not kept.
  [[nodiscard]] const Reply* find(std::uint64_t number) const;
  void add(std::uint64_t number, Reply reply);
  void forget_before(std::uint64_t number);
  // Forgets replies, starting with the lowest number, until at most `bytes` are left.
  void shrink_to(std::uint64_t bytes);

  // u64 count; each reply: u64 number, u32 size, its bytes.
  void save(ByteWriter& out) const;
  // Adds the replies, and tells `is_valid` each number. Invalid bytes make `in` fail.
  void load(ByteReader& in, const std::function<bool(std::uint64_t number)>& is_valid);

  // Appends the values that a DurableMachine must store or remove since the last call. `in_runs`: small replies share a
  // value, which needs format level 5. That saves a write and a deletion for nearly each command of a busy session.
  void take_changes(std::uint64_t session, bool in_runs, DurableMachine::Values& values);
  // Like `load`, for one stored value. Returns false if the value is invalid.
  bool load_value(const SessionValueName& name, std::string_view value,
                  const std::function<bool(std::uint64_t number)>& is_valid);

 private:
  struct Kept {
    std::uint64_t number;
    Reply reply;
    bool is_stored = false;
  };
  using Place = std::deque<Kept>::iterator;

  Kept& insert(std::uint64_t number, Reply reply);
  void forget_first();
  Place store_from(Place first, std::uint64_t session, bool in_runs, DurableMachine::Values& values);

  std::deque<Kept> kept_;  // by number
  std::uint64_t bytes_ = 0;
  std::uint64_t first_unstored_ = UINT64_MAX;
  std::map<std::uint64_t, bool> stored_;  // `number` and `is_run` of each stored value
};

}  // namespace keel
