#pragma once

#include <set>
#include <string>
#include <tuple>

#include "recipes/state/draft.hpp"
#include "recipes/state/step.hpp"
#include "recipes/state/tally.hpp"
#include "runtime/machine/recipe_report.hpp"

namespace keel::recipes {

// All work queues of a cluster. A job is delayed, ready or taken. The first and the last end at the job's time.
// That is lease time for a taken job, and log time for the others, because a delay goes on during an outage.
class Queues {
 public:
  Outcome put(const Request& request, Step& step);
  Outcome take(const Request& request, Step& step);
  // For `acknowledge`, `retry_job` and `extend_job`.
  Outcome settle(const Request& request, Step& step);
  // Keeps the job taken at least until `deadline`, if this delivery still lasts.
  void prolong(const std::string& queue, std::uint64_t id, std::uint64_t token, WallTime deadline);
  void expire(Step& step);
  void move_back(WallTime::duration by, WallTime::duration leases_by);

  [[nodiscard]] Answer size(const Request& request, const LeaseClock& clock) const;
  void report(RecipeReport& out, std::size_t limit) const;
  // Completes the answer to `take`. It becomes `declined` if the delivery has ended, which a repetition may find.
  void add_payload(const std::string& queue, Answer& answer) const;
  [[nodiscard]] WallTime next_deadline() const { return first_time(leases_); }
  [[nodiscard]] WallTime next_delayed() const { return first_time(delays_); }
  [[nodiscard]] std::uint64_t bytes() const { return bytes_.total(); }

  // Returns the size of what it has appended.
  std::uint64_t save(Draft& draft) const;
  // Only for an empty object.
  void load(ByteReader& in);

 private:
  struct Stored {
    std::string payload;
    WallTime time{};  // from which it is ready
    bool is_ready = false;
    std::uint64_t token = 0;  // of the last delivery, unless the job was returned since
    std::uint64_t deliveries = 0;

    auto parts() { return std::tie(payload, time, is_ready, token, deliveries); }
    [[nodiscard]] std::uint64_t saved_bytes() const { return saved_size(payload) + 1 + 3 * saved_number_size; }
    [[nodiscard]] bool is_taken() const { return !is_ready && token != 0; }
  };
  using Order = std::set<std::tuple<WallTime, std::uint64_t>>;                   // with the job's id
  using Deadlines = std::set<std::tuple<WallTime, std::uint64_t, std::string>>;  // and with its queue
  struct Jobs {
    SnapshotMap<std::uint64_t, Stored> by_id;
    Order ready;
    Order delayed;
    Order taken;

    [[nodiscard]] std::size_t size() const { return by_id.size(); }
    [[nodiscard]] Order& order_of(const Stored& job) {
      if (job.is_ready) return ready;
      return job.is_taken() ? taken : delayed;
    }
  };

  [[nodiscard]] const Stored* delivered(const std::string& queue, std::uint64_t id, std::uint64_t token) const;
  void insert(const std::string& queue, std::uint64_t id, Stored job);
  Stored extract(const std::string& queue, std::uint64_t id);

  SnapshotMap<std::string, Jobs> queues_;
  std::uint64_t saved_bytes_ = saved_number_size;  // of `queues_`
  Deadlines delays_;
  Deadlines leases_;
  ByteTally bytes_;
};

}  // namespace keel::recipes
