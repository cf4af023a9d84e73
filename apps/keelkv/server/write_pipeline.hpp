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

// Takes the writes of one connection from their admission to their outcome, and repeats those that a change of the
// leader has voided. Each write keeps the connection alive until it has an outcome.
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
  // Submits a blocking command once; KvConnection::attempt_done gets the outcome.
  void submit_attempt(Waiter& waiter, std::size_t bytes, std::uint64_t steps);

  [[nodiscard]] bool has_written() const { return has_written_; }
  [[nodiscard]] std::size_t memory() const { return open_writes_.memory(); }

 private:
  void submit_write(Place place, std::string_view entry, Instant deadline);
  void write_done(Place place, Result<Applied>&& result);
  [[nodiscard]] bool may_repeat_write(Place place, const Error& error) const;
  void confirm_for_repetition();
  void repeat_writes(bool is_confirmed);
  void answer_write(Place place, Result<Applied>&& result);
  [[nodiscard]] std::uint64_t write_id(Place place) const;

  KvServer& server_;
  KvConnection& connection_;
  std::shared_ptr<ReplyTarget> target_;  // receives the replies
  OpenWrites open_writes_;
  bool has_written_ = false;
};

}  // namespace keelkv
