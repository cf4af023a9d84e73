#pragma once

#include <map>
#include <set>
#include <string>
#include <tuple>

#include "recipes/state/step.hpp"

namespace keel::recipes {

// All work queues of a cluster. A job is delayed, ready or taken. The first and the last end at the job's time.
class Queues {
 public:
  Outcome put(const Request& request, Step& step);
  Outcome take(const Request& request, Step& step);
  // For `acknowledge`, `retry_job` and `extend_job`.
  Outcome settle(const Request& request, Step& step);
  void expire(Step& step);
  void move_back(WallTime::duration by);

  [[nodiscard]] Answer size(const Request& request) const;
  // Completes the answer to `take`. It becomes `declined` if the delivery has ended, which a repetition may find.
  void add_payload(const std::string& queue, Answer& answer) const;
  [[nodiscard]] WallTime next_deadline() const { return first_time(deadlines_); }
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }

  void save(ByteWriter& out) const;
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
    [[nodiscard]] bool is_taken() const { return !is_ready && token != 0; }
  };
  using Order = std::set<std::tuple<WallTime, std::uint64_t>>;  // with the job's id
  struct Jobs {
    std::map<std::uint64_t, Stored> by_id;
    Order ready;
    Order others;
    std::uint64_t taken = 0;
  };

  [[nodiscard]] const Stored* delivered(const std::string& queue, std::uint64_t id, std::uint64_t token) const;
  void insert(const std::string& queue, std::uint64_t id, Stored job);
  Stored extract(const std::string& queue, std::uint64_t id);

  std::map<std::string, Jobs> queues_;
  std::set<std::tuple<WallTime, std::uint64_t, std::string>> deadlines_;  // of the jobs that are not ready
  std::uint64_t bytes_ = 0;
};

}  // namespace keel::recipes
