#include "recipes/state/queues.hpp"

#include <algorithm>
#include <utility>

namespace keel::recipes {

Outcome Queues::put(const Request& request, Step& step) {
  if (!step.has_room_for(cost_of(request.name, {}, request.value), bytes_.of(request.name), bytes()))
    return {Status::full};
  const std::uint64_t id = step.next_number();
  insert(request.name, id, {request.value, step.now() + request.time, request.time == Milliseconds::zero()});
  return {Status::done, id};
}

Outcome Queues::take(const Request& request, Step& step) {
  const auto jobs = queues_.find(request.name);
  if (jobs == queues_.end() || jobs->second.ready.empty()) return {Status::declined};
  const auto [time, id] = *jobs->second.ready.begin();
  Stored job = extract(request.name, id);
  const std::uint64_t token = step.next_number();
  insert(request.name, id, {std::move(job.payload), step.deadline_in(request.time), false, token, job.deliveries + 1});
  return {Status::done, id, token};
}

// A receipt still counts after its lease, until another worker takes the job.
Outcome Queues::settle(const Request& request, Step& step) {
  if (delivered(request.name, request.subject, request.token) == nullptr) return {Status::declined};
  Stored job = extract(request.name, request.subject);
  if (request.operation == Operation::acknowledge) return {};
  if (request.operation == Operation::retry_job) job.token = 0;
  job.time = job.token == 0 ? step.now() + request.time : step.deadline_in(request.time);
  job.is_ready = request.time == Milliseconds::zero();
  insert(request.name, request.subject, std::move(job));
  return {};
}

void Queues::prolong(const std::string& queue, std::uint64_t id, std::uint64_t token, WallTime deadline) {
  const Stored* const old = delivered(queue, id, token);
  if (old == nullptr || !old->is_taken() || old->time >= deadline) return;
  Stored job = extract(queue, id);
  job.time = deadline;
  insert(queue, id, std::move(job));
}

void Queues::expire(Step& step) {
  const auto first_id = [](const Deadlines& all) { return all.empty() ? 0 : std::get<1>(*all.begin()); };
  for (int count = 0; count < deadlines_per_step; ++count) {
    const std::pair delay(next_delayed(), first_id(delays_));
    const std::pair lease(step.clock().due(next_deadline()), first_id(leases_));
    const auto [time, id] = std::min(delay, lease);
    if (time == never || time > step.now()) return;
    const std::string queue = std::get<2>(*(lease < delay ? leases_ : delays_).begin());
    Stored job = extract(queue, id);
    job.time = time;
    job.is_ready = true;
    insert(queue, id, std::move(job));
  }
}

// Ready jobs move too, and so stay ahead of new ones.
void Queues::move_back(WallTime::duration by, WallTime::duration leases_by) {
  Queues old = std::exchange(*this, {});
  for (auto& [queue, jobs] : old.queues_) {
    for (auto& [id, job] : jobs.by_id) {
      job.time = moved_back(job.time, job.is_taken() ? leases_by : by);
      insert(queue, id, std::move(job));
    }
  }
}

Answer Queues::size(const Request& request, const LeaseClock& clock) const {
  const auto found = queues_.find(request.name);
  if (found == queues_.end()) return {};
  const Jobs& jobs = found->second;
  return {.due = std::min(first_time(jobs.delayed), clock.due(first_time(jobs.taken))),
          .ready = jobs.ready.size(),
          .delayed = jobs.delayed.size(),
          .taken = jobs.taken.size()};
}

void Queues::report(RecipeReport& out, std::size_t limit) const {
  out.queues = {queues_.size(), bytes()};
  for (const std::string& queue : largest_of(queues_, limit)) {
    const Jobs& jobs = queues_.at(queue);
    out.longest_queues.push_back({queue, jobs.ready.size(), jobs.delayed.size(), jobs.taken.size(), bytes_.of(queue)});
  }
}

void Queues::add_payload(const std::string& queue, Answer& answer) const {
  const Stored* const job = delivered(queue, answer.outcome.number, answer.outcome.token);
  if (job == nullptr || !job->is_taken()) {
    answer.outcome = {Status::declined};
    return;
  }
  answer.items.push_back({.value = job->payload});
  answer.deliveries = job->deliveries;
}

const Queues::Stored* Queues::delivered(const std::string& queue, std::uint64_t id, std::uint64_t token) const {
  const auto jobs = queues_.find(queue);
  if (jobs == queues_.end() || token == 0) return nullptr;
  const auto job = jobs->second.by_id.find(id);
  return job != jobs->second.by_id.end() && job->second.token == token ? &job->second : nullptr;
}

void Queues::insert(const std::string& queue, std::uint64_t id, Stored job) {
  Jobs& jobs = queues_[queue];
  if (jobs.by_id.empty()) saved_bytes_ += saved_size(queue) + saved_number_size;
  saved_bytes_ += sizeof id + job.saved_bytes();
  bytes_.add(queue, cost_of(queue, {}, job.payload));
  jobs.order_of(job).emplace(job.time, id);
  if (!job.is_ready) (job.is_taken() ? leases_ : delays_).emplace(job.time, id, queue);
  jobs.by_id.emplace(id, std::move(job));
}

Queues::Stored Queues::extract(const std::string& queue, std::uint64_t id) {
  Jobs& jobs = queues_.at(queue);
  Stored job = std::move(jobs.by_id.extract(id).mapped());
  bytes_.remove(queue, cost_of(queue, {}, job.payload));
  jobs.order_of(job).erase({job.time, id});
  if (!job.is_ready) (job.is_taken() ? leases_ : delays_).erase({job.time, id, queue});
  saved_bytes_ -= sizeof id + job.saved_bytes();
  if (jobs.by_id.empty()) {
    saved_bytes_ -= saved_size(queue) + saved_number_size;
    queues_.erase(queue);
  }
  return job;
}

std::uint64_t Queues::save(Draft& draft) const {
  write_later(draft, queues_, [](Draft& later, const Jobs& jobs) { write_later(later, jobs.by_id); });
  return saved_bytes_;
}

void Queues::load(ByteReader& in) {
  read_each(in, [&] {
    std::string queue;
    read(in, queue);
    read_each(in, [&] {
      std::uint64_t id = 0;
      Stored job;
      read(in, id, job);
      in.require(!queues_.contains(queue) || !queues_.at(queue).by_id.contains(id));
      if (in.ok()) insert(queue, id, std::move(job));
    });
  });
}

}  // namespace keel::recipes
