#include "recipes/state/queues.hpp"

#include <utility>

namespace keel::recipes {

Outcome Queues::put(const Request& request, Step& step) {
  if (!step.has_room_for(cost_of(request.name, {}, request.value))) return {Status::full};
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
  insert(request.name, id, {std::move(job.payload), step.now() + request.time, false, token, job.deliveries + 1});
  return {Status::done, id, token};
}

// A receipt still counts after its lease, until another worker takes the job.
Outcome Queues::settle(const Request& request, Step& step) {
  if (delivered(request.name, request.subject, request.token) == nullptr) return {Status::declined};
  Stored job = extract(request.name, request.subject);
  if (request.operation == Operation::acknowledge) return {};
  if (request.operation == Operation::retry_job) job.token = 0;
  job.time = step.now() + request.time;
  job.is_ready = request.time == Milliseconds::zero();
  insert(request.name, request.subject, std::move(job));
  return {};
}

void Queues::expire(Step& step) {
  for (int count = 0; count < deadlines_per_step && !deadlines_.empty() && next_deadline() <= step.now(); ++count) {
    const auto [time, id, queue] = *deadlines_.begin();
    Stored job = extract(queue, id);
    job.is_ready = true;
    insert(queue, id, std::move(job));
  }
}

// Ready jobs move too, and so stay ahead of new ones.
void Queues::move_back(WallTime::duration by) {
  Queues old = std::exchange(*this, {});
  for (auto& [queue, jobs] : old.queues_) {
    for (auto& [id, job] : jobs.by_id) {
      job.time = moved_back(job.time, by);
      insert(queue, id, std::move(job));
    }
  }
}

Answer Queues::size(const Request& request) const {
  const auto found = queues_.find(request.name);
  if (found == queues_.end()) return {};
  const Jobs& jobs = found->second;
  return {.due = first_time(jobs.others),
          .ready = jobs.ready.size(),
          .delayed = jobs.others.size() - jobs.taken,
          .taken = jobs.taken};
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
  bytes_ += cost_of(queue, {}, job.payload);
  jobs.taken += job.is_taken() ? 1 : 0;
  (job.is_ready ? jobs.ready : jobs.others).emplace(job.time, id);
  if (!job.is_ready) deadlines_.emplace(job.time, id, queue);
  jobs.by_id.emplace(id, std::move(job));
}

Queues::Stored Queues::extract(const std::string& queue, std::uint64_t id) {
  Jobs& jobs = queues_.at(queue);
  Stored job = std::move(jobs.by_id.extract(id).mapped());
  bytes_ -= cost_of(queue, {}, job.payload);
  jobs.taken -= job.is_taken() ? 1 : 0;
  (job.is_ready ? jobs.ready : jobs.others).erase({job.time, id});
  if (!job.is_ready) deadlines_.erase({job.time, id, queue});
  if (jobs.by_id.empty()) queues_.erase(queue);
  return job;
}

void Queues::save(ByteWriter& out) const {
  write(out, std::uint64_t{queues_.size()});
  for (const auto& [queue, jobs] : queues_) {
    write(out, queue, std::uint64_t{jobs.by_id.size()});
    for (const auto& [id, job] : jobs.by_id)
      write(out, id, job);
  }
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
