// Commands whose answers go into a keel_queue.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string_view>

#include "c/calls.hpp"

namespace keel::c {

class Queue;

// The completion of one command. Small enough for a Completion to hold it without an allocation.
class Ticket {
 public:
  Ticket(std::shared_ptr<Queue> queue, std::uint64_t number) : queue_(std::move(queue)), number_(number) {}
  Ticket(Ticket&&) noexcept = default;
  Ticket& operator=(Ticket&&) = delete;
  ~Ticket();

  void operator()(Result<Applied> result);

 private:
  std::shared_ptr<Queue> queue_;  // null after the answer
  std::uint64_t number_;
};

// Both throw a Refusal: for an invalid submission, and for a queue that is null or full.
[[nodiscard]] keel_submission submission_of(const keel_submission* given);
[[nodiscard]] const std::shared_ptr<Queue>& queue_with_room(keel_queue* queue);

// Implements the `submit_to` of a handle. `submit` takes a command, its CallOptions and its Ticket.
template <class Handle, class Submit>
[[nodiscard]] keel_error* submit_to(Handle* handle, keel_queue* queue, const keel_submission* given,
                                    Submit submit) noexcept {
  return guarded([&] {
    const Owner::Pass pass(*required(handle, Handle::name).owner);
    const std::shared_ptr<Queue>& answers = queue_with_room(queue);
    keel_submission rest = submission_of(given);
    const CallOptions options = call_options(rest.timeout_ms, rest.expected_term);
    for (const std::uint64_t size : std::span(rest.sizes, rest.count)) {
      submit(std::string_view(rest.bytes, size), options, Ticket(answers, rest.first_ticket++));
      rest.bytes += size;
    }
  });
}

}  // namespace keel::c
