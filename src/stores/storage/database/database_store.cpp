#include "keel/storage/database_store.hpp"

#include <stdexcept>

#include "runtime/machine/stack_survey.hpp"
#include "stores/storage/database/rounds.hpp"

namespace keel {

DatabaseLog::DatabaseLog(std::shared_ptr<LogRounds> rounds, const LogIdentity& owner)
    : rounds_(std::move(rounds)), owner_(owner) {}
DatabaseLog::~DatabaseLog() = default;

Result<Recovered> DatabaseLog::open() {
  auto opened = rounds_->open(owner_);
  if (!opened) rounds_.reset();
  return opened;
}

void DatabaseLog::write(WriteBatch batch, Completion<void> done) { rounds_->write(std::move(batch), std::move(done)); }

void DatabaseLog::read(IndexRange range, std::size_t max_bytes, Completion<std::vector<Entry>> done) {
  rounds_->read(range, max_bytes, std::move(done));
}

void DatabaseLog::replace(Entry entry, Completion<void> done) { rounds_->replace(std::move(entry), std::move(done)); }

Result<void> DatabaseLog::set_aside(std::string_view prefix) { return std::exchange(rounds_, {})->set_aside(prefix); }

StorePlace StorePlace::of(const LogStore& store) {
  const auto* const log = dynamic_cast<const DatabaseLog*>(&store);
  return log == nullptr ? StorePlace() : log->rounds_->place();
}

LogStats DatabaseLog::stats() const { return rounds_->stats(); }

void DatabaseLog::close() { rounds_.reset(); }

std::function<std::unique_ptr<LogStore>(Executor&, const LogIdentity&)> DatabaseStore::log() {
  return [this](Executor& executor, const LogIdentity& owner) { return make_log(executor, owner, nullptr); };
}

std::function<std::unique_ptr<LogStore>(Executor&, const LogIdentity&)> DatabaseStore::log_on(Executor& worker) {
  return [this, &worker](Executor& executor, const LogIdentity& owner) { return make_log(executor, owner, &worker); };
}

std::unique_ptr<LogStore> DatabaseStore::make_log(Executor& executor, const LogIdentity& owner, Executor* worker) {
  auto rounds = std::make_shared<StateRounds>(make_database(), executor);
  rounds->use_worker(worker);
  open_ = rounds;
  return std::make_unique<DatabaseLog>(std::move(rounds), owner);
}

std::shared_ptr<StateDatabase> DatabaseStore::database() const {
  const auto rounds = open_.lock();
  return rounds == nullptr ? nullptr : rounds->database();
}

Index DatabaseStore::applied() {
  StackSurvey::report({.database = this});
  const auto rounds = open_.lock();
  if (rounds != nullptr) return rounds->applied_at_open();
  // The node catches this, and does not start.
  throw std::logic_error("this store needs its own log store: set `ReplicaOptions::make_log` to the store's log()");
}

void DatabaseStore::apply_with(std::span<Command> commands, Index up_to, Finish finish, Completion<Replies> done) {
  if (!commands.empty()) format_level_ = commands.back().format_level;  // for wrappers that do not pass on the level
  if (const auto rounds = open_.lock()) rounds->apply(commands, up_to, std::move(finish), std::move(done));
}

Result<std::unique_ptr<SnapshotSource>> DatabaseStore::snapshot() {
  const auto rounds = open_.lock();
  if (rounds == nullptr) return fail(ErrorCode::stopping, "the database is closed");
  return rounds->snapshot(format_level_);
}

void DatabaseStore::compute_digest(Completion<StateDigest> done) {
  const auto rounds = open_.lock();
  if (rounds == nullptr) return done(fail(ErrorCode::stopping, "the database is closed"));
  rounds->compute_digest(std::move(done));
}

std::uint64_t DatabaseStore::steps_finished() const {
  const auto open = database();
  return open == nullptr ? 0 : open->commands_begun();
}

std::uint32_t DatabaseStore::version_needed_for(ByteView command) const {
  return versions_.version_needed_for ? versions_.version_needed_for(command) : 1;
}

void DatabaseStore::restore_with(std::unique_ptr<SnapshotSource> source, Index index, Values values,
                                 Completion<void> done) {
  if (const auto rounds = open_.lock()) rounds->restore(std::move(source), index, std::move(values), std::move(done));
}

Result<DurableMachine::Values> DatabaseStore::values() {
  const auto rounds = open_.lock();
  if (rounds == nullptr) return fail(ErrorCode::stopping, "the database is closed");
  return rounds->values_at_open();
}

}  // namespace keel
