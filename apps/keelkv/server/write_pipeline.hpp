#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

#include "keel/node/node.hpp"
#include "keelkv/blocking/waiter.hpp"
#include "keelkv/commands/cost.hpp"
#include "keelkv/namespace.hpp"
#include "keelkv/resp/pending_replies.hpp"
#include "keelkv/server/open_writes.hpp"
#include "runtime/net/stream.hpp"

namespace keelkv {

class KvConnection;
class KvServer;
struct KvSettings;

// The bytes of writes in flight that can have copies in OpenWrites, whose buffers may take four times as much.
[[nodiscard]] std::uint64_t most_copied_bytes(const KvSettings& settings);

// Takes the writes of one connection from their admission to their outcome, and repeats those that a change of the
// leader has voided. Each write keeps the connection alive until it has an outcome.
//
// Consecutive cheap writes that have arrived together share an entry. They are gathered in the server's scratch buffer,
// so the connection must `flush` before it does anything else.
class WritePipeline {
 public:
  using Place = ReplyQueue::Place;

  WritePipeline(KvServer& server, KvConnection& connection, const net::Address& client);

  [[nodiscard]] bool fits_memory(const AdmissionCost& cost) const;
  // Counts a refusal, and returns its error.
  [[nodiscard]] std::string_view out_of_memory();
  [[nodiscard]] bool must_go_alone(std::uint32_t version);
  // Whether a write that is submitted in this term stays after those in flight.
  [[nodiscard]] bool keeps_order_in(Term term) const { return open_writes_.may_add_in(term); }

  // Submits the entry in the server's scratch buffer; KvConnection::write_answered gets the reply. `bytes` and `steps`
  // are what the WriteAdmissionQueue has admitted. `is_alone` says that the client waits for no other reply.
  void submit_scratch(Place place, std::size_t bytes, std::uint64_t steps, bool is_alone);
  // Whether a write may share an entry with others.
  [[nodiscard]] bool may_gather(const CommandSpec& command, std::size_t bytes, std::uint64_t steps) const;
  // Like `submit_scratch`, but further writes may join the entry until `flush`. All their replies go to `place`.
  void gather_scratch(const CommandSpec& command, Place place, std::size_t bytes, std::uint64_t steps, bool is_alone);
  // Adds an admitted write to the entry that is being gathered. False if it needs another entry.
  [[nodiscard]] bool join(const CommandSpec& command, Args args, std::size_t bytes, std::uint64_t steps);
  [[nodiscard]] bool is_gathering() const { return entry_.writes > 0; }
  void flush() {
    if (is_gathering()) submit_entry();
  }
  // The writes in flight that have joined another, and so have no place of their own.
  [[nodiscard]] std::size_t joined() const { return joined_; }
  // Submits a blocking command once; KvConnection::attempt_done gets the outcome.
  void submit_attempt(Waiter& waiter, std::size_t bytes, std::uint64_t steps);

  // Call this when the client has ended its input, or the connection has broken.
  void client_left();

  // Whether an entry with this context is one of these writes.
  [[nodiscard]] bool has_submitted(const void* context) const { return context == target_.get(); }
  [[nodiscard]] bool has_written() const { return has_written_; }
  [[nodiscard]] std::size_t memory() const { return open_writes_.memory(); }

 private:
  // The entry in the scratch buffer.
  struct Entry {
    Place place = 0;
    bool frees_space = false;
    std::size_t writes = 0;  // 0: there is no entry
    std::size_t bytes = 0;
    Instant began = {};
  };

  void begin_entry(Place place, std::size_t bytes, std::uint64_t steps, bool is_alone);
  void submit_entry();
  void refuse_copy(Place place);
  void submit_write(Place place, std::string_view entry, Instant deadline);
  void write_done(Place place, Result<Applied>&& result);
  [[nodiscard]] bool may_repeat_write(Place place, const Error& error) const;
  void confirm_for_repetition();
  void repeat_writes(bool is_confirmed);
  [[nodiscard]] bool may_drop_write(Place place, const Error& error) const;
  // Returns the number of writes in the entry.
  std::size_t end_write(Place place, const Result<Applied>& result);
  void answer_write(Place place, Result<Applied>&& result);
  [[nodiscard]] std::uint64_t write_id(Place place) const;

  KvServer& server_;
  KvConnection& connection_;
  std::shared_ptr<ReplyTarget> target_;  // receives the replies
  OpenWrites open_writes_;
  Entry entry_;
  std::size_t joined_ = 0;
  bool has_written_ = false;
};

}  // namespace keelkv
