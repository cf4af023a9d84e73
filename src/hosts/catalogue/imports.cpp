#include "hosts/catalogue/imports.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/timeout.hpp"
#include "core/base/try.hpp"
#include "hosts/formats/key_bounds.hpp"
#include "node/identity/first_position.hpp"
#include "server/group/fencing.hpp"

namespace keel::multi {

void Imports::add(NewGroup group, std::filesystem::path path, const FencingOptions& fencing, Duration timeout,
                  Completion<void> done) {
  auto open = [path = std::move(path), sessions = session_choice(), &is_stopped = is_stopped_] {
    return ImportedState::open(path, sessions, is_stopped);
  };
  enqueue({.order = {std::move(group), fencing}, .state = std::move(open), .done = std::move(done)}, timeout);
}

// A cluster that is still being founded has neither its level nor a choice.
SessionChoice Imports::session_choice() const {
  const SessionChoice own = session_choice_of(options_, catalogue_.configurations().current()->format_level);
  return own == SessionChoice::without && listings_.state().sessions != own ? SessionChoice::unknown : own;
}

void Imports::begin(Order order, State state, Duration timeout, Completion<void> saved) {
  const auto once = std::make_shared<Completion<void>>(std::move(saved));
  auto done = [once](Result<void> result) {
    if (*once) std::exchange(*once, nullptr)(std::move(result));
  };
  enqueue({.order = std::move(order), .state = std::move(state), .done = std::move(done), .saved = once}, timeout);
}

void Imports::enqueue(Job job, Duration timeout) {
  if (is_stopped_) return job.done(fail(ErrorCode::stopping, "this host is closed"));
  if (waiting_.size() >= Management::max_waiting)
    return job.done(fail(ErrorCode::overloaded, "too many imports wait for their turn; try again later"));
  job.deadline = executor_.now() + bounded_timeout(timeout);
  waiting_.push_back(std::move(job));
  run();
}

void Imports::run() {
  while (!waiting_.empty() && active_.size() < max_active && reconciler_.is_enrolled() && !is_stopped_) {
    const auto job = waiting_.begin();
    active_.splice(active_.end(), waiting_, job);
    if (auto* const open = std::get_if<Open>(&job->state)) {
      job->checking = worker_.compute("checks", std::move(*open),
                                      [this, job](const ImportedState::Opened& state) { checked(job, state); });
    } else {
      submit(job);
    }
  }
  std::vector<Completion<void>> late;
  waiting_.remove_if([&, now = executor_.now()](Job& job) {
    if (now >= job.deadline) late.push_back(std::move(job.done));
    return now >= job.deadline;
  });
  for (Completion<void>& done : late)
    done(fail(ErrorCode::timed_out, "the import has not begun: others are in progress, or too few hosts are up"));
}

// A state of a higher format level could reach a host that cannot read it. A repeated import keeps its position.
Result<LogPosition> Imports::first_position(const LogBase& backup, const Order& order) const {
  const std::uint32_t own =
      std::max<std::uint32_t>(catalogue_.configurations().current()->format_level, oldest_served_format);
  if (const std::uint32_t level = backup.configuration->format_level; level > own) {
    return fail(
        ErrorCode::wrong_version,
        fmt::format(
            "the backup has format level {0}, and this cluster {1}: run `keelctl settings format_level={0}` first",
            level, own));
  }
  KEEL_ASSIGN(const LogPosition used, highest_used(backup.position, order.fencing));
  const Listing* const earlier = listings_.find(GroupId(order.group.id));
  if (earlier != nullptr && may_be_imported_from(earlier->birth.position, backup.position, order.fencing))
    return earlier->birth.position;
  return order.fencing.keep_position ? used : first_position_after(used, executor_.wall_now());
}

// A survivor that has missed a split still has the child's keys, and the child's own are newer. Any other backup is
// imported whole or not at all, because its user may want the old values of all its keys.
KeyRange Imports::usual_keys(GroupId id, const ImportedState& state) const {
  const auto& [snapshot, from] = state.info();
  const std::vector<Member>& members = snapshot.base.configuration->members;
  const bool is_whole_log = members.size() == 1 && members.front().data == member_on(from.node, Index(1)).data;
  const Genesis own =
      genesis_of_group({.group = from.group, .founders = {from.node}}, catalogue_.genesis()->cluster_id());
  const KeyRange& all = *state.range();
  if (!is_whole_log || own.cluster_name != snapshot.base.genesis->cluster_name ||
      !listings_.state().removed.contains(from.group))
    return all;
  const Listing* const repeated = listings_.find(id);
  const bool is_repeated = repeated != nullptr && repeated->range && covers(all, *repeated->origin.range);
  return is_repeated ? *repeated->origin.range : listings_.ranges().unused_start_of(all).value_or(all);
}

void Imports::checked(Jobs::iterator job, const ImportedState::Opened& opened) {
  if (!opened) return refuse(job, opened.error());
  const std::shared_ptr<ImportedState>& state = *opened;
  NewGroup& group = job->order.group;
  if (!group.range && state->range()) group.range = usual_keys(GroupId(group.id), *state);
  if (const auto kept = group.range ? state->keep_only(*group.range) : Result<void>(); !kept)
    return refuse(job, kept.error());
  auto read = [this, state, reading = net::Worker::Ticket()](std::size_t max_bytes, FunctionSource::Done done) mutable {
    reading = worker_.compute("pieces", [state, max_bytes] { return state->read(max_bytes); }, std::move(done));
  };
  job->state = Stream{state->base(), state->range_bytes(), std::move(read)};
  submit(job);
}

// However long the check has taken, the catalogue gets at least an election timeout. Otherwise a large file could never
// be imported with the usual timeout.
void Imports::submit(Jobs::iterator job) {
  const Order& order = job->order;
  const LogBase& base = std::get<Stream>(job->state).base;
  const auto position = first_position(base, order);
  if (!position) return refuse(job, position.error());
  management_.import_backup(
      order.group, {{*position, base.time, base.configuration->used_version()}, order.replaces, order.is_planned},
      std::max(job->deadline - executor_.now(), options_.election_timeout),
      [this, job](const Listing* listing) { save(job, listing); }, std::exchange(job->done, nullptr));
}

void Imports::refuse(Jobs::iterator job, Error why) {
  Completion<void> done = std::exchange(job->done, nullptr);
  end(job);
  done(std::unexpected(std::move(why)));
}

// A repeated import may find that the group has its state already, or that its first replica was lost with this host's
// disk.
void Imports::save(Jobs::iterator job, const Listing* listing) {
  if (listing == nullptr) return end(job);
  const Origin origin = listing->origin;
  if (listing->is_unborn && listing->changed_at != Index()) {
    management_.refuse(origin,
                       {ErrorCode::conflict, "this host has lost its disk since the import began: import again"});
    return end(job);
  }
  if (job->saved) job->done = std::exchange(*job->saved, nullptr);  // so that `stop` answers it
  auto finish = [this, job, origin](const Result<void>& saved) {
    if (!saved) management_.refuse(origin, saved.error());
    Completion<void> tell = std::exchange(job->done, nullptr);
    end(job);
    if (tell) tell(saved);
  };
  if (!listing->is_unborn) return finish({});
  Stream stream = std::get<Stream>(std::move(job->state));
  reconciler_.save_initial_state(origin, listing->birth, std::make_unique<FunctionSource>(std::move(stream.read)),
                                 std::move(finish), stream.range_bytes, stream.base.configuration->schema);
}

void Imports::end(Jobs::iterator job) {
  if (is_stopped_) return;
  active_.erase(job);
  executor_.post([this] { run(); });
}

void Imports::stop() {
  if (is_stopped_.exchange(true)) return;
  active_.splice(active_.end(), waiting_);
  for (Job& job : active_) {
    job.checking.reset();
    if (job.done) std::exchange(job.done, nullptr)(fail(ErrorCode::stopping, "this host is closed"));
  }
}

}  // namespace keel::multi
