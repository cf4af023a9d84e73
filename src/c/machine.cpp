#include "c/machine.hpp"

#include <algorithm>
#include <cstring>
#include <limits>
#include <stdexcept>

#include <fmt/format.h>

#include "c/arguments.hpp"
#include "c/callbacks.hpp"
#include "c/pieces.hpp"
#include "runtime/machine/default_release.hpp"
#include "runtime/port/function_source.hpp"

namespace keel::c {
namespace {

const Command& executing(const keel_command* command) {
  const void* internal = required(command, "command").internal;
  if (internal == nullptr) refuse(ErrorCode::invalid, "timers can be changed only through a command that is executed");
  return *static_cast<const Command*>(internal);
}

// Bounds the work of laying out a run again after the program has executed only a part of it.
constexpr std::size_t max_run_commands = 256;
constexpr std::size_t max_run_bytes = 128u << 10;

// Outside the methods of users' digests, so a difference stops no member.
constexpr std::uint32_t loose_method = 0x8000'0001;

keel_machine checked(const keel_machine* given) {
  const keel_machine machine = sized(&required(given, "machine"), "keel_machine");
  const auto refuse_both = [](auto* one, auto* other, std::string_view names) {
    if (one != nullptr && other != nullptr)
      refuse(ErrorCode::invalid, fmt::format("the machine has both {}: give it one", names));
  };
  if (machine.execute == nullptr && machine.execute_run == nullptr) refuse_null("the machine's execute");
  refuse_both(machine.execute, machine.execute_run, "execute and execute_run");
  refuse_both(machine.save, machine.save_piece, "save and save_piece");
  refuse_both(machine.load, machine.load_piece, "load and load_piece");
  refuse_both(machine.digest, machine.loose_digest, "digest and loose_digest");
  const bool saves = machine.save != nullptr || machine.save_piece != nullptr;
  const bool loads = machine.load != nullptr || machine.load_piece != nullptr;
  if (saves != loads) refuse(ErrorCode::invalid, "the machine has only one of save and load: give it both or neither");
  if (machine.save_end != nullptr && machine.save_piece == nullptr)
    refuse(ErrorCode::invalid, "the machine's save_end needs save_piece");
  if ((machine.schema == nullptr) != (machine.use_schema == nullptr))
    refuse(ErrorCode::invalid, "the machine has only one of schema and use_schema: give it both or neither");
  if (machine.version > std::numeric_limits<std::uint32_t>::max())
    refuse(ErrorCode::invalid, "invalid version of the machine: expected less than 2^32");
  return machine;
}

// Each timer begins a run, because the command before it may cancel it.
std::span<const Command> first_run_of(std::span<const Command> commands) {
  std::size_t count = 1;
  std::size_t bytes = commands.front().bytes.size();
  for (; count < std::min(commands.size(), max_run_commands) && !commands[count].is_timer(); ++count) {
    bytes += commands[count].bytes.size();
    if (bytes > max_run_bytes) break;
  }
  return commands.first(count);
}

// Appends the replies of a run, of which there must be at least one and at most `most`.
void split_replies(std::string_view bytes, std::size_t most, Replies& replies) {
  do {
    std::uint64_t size = 0;
    const bool has_size = bytes.size() >= sizeof size;
    if (has_size) std::memcpy(&size, bytes.data(), sizeof size);
    if (!has_size || size > bytes.size() - sizeof size || most-- == 0)
      throw std::runtime_error(
          "execute_run must append a size and a reply for at least one of its commands, and no more");
    replies.emplace_back(bytes.substr(sizeof size, size));
    bytes.remove_prefix(sizeof size + size);
  } while (!bytes.empty());
}

}  // namespace

Machine::Machine(const keel_machine* functions, LentThread* thread, keel_thread* versions_on)
    : functions_(checked(functions)),
      thread_(thread),
      versions_(functions_, versions_on),
      schema_(functions_.schema == nullptr ? nullptr : std::make_unique<BindingSchema>(functions_)) {}

// A machine on a lent thread must not be called here. Its binding knows its objects, and looks for itself.
void Machine::admit(const std::string& cluster, const std::string& directory) {
  if (!saves() && functions_.keeps_whole_log == 0) {
    refuse(
        ErrorCode::invalid,
        "the machine takes no snapshots, so its log would grow until the disk is full: give it save and load. If the "
        "log is meant to keep everything, set the machine's keeps_whole_log");
  }
  if (thread_ == nullptr) used_states_.emplace(functions_, cluster, directory);
}

void Machine::note_end() const {
  if (used_states_) used_states_->note_end(bytes_taken_);
}

keel_command Machine::view_for_execute(const Command& command) {
  versions_.note_cluster_version(command.version);
  bytes_taken_ += command.bytes.size() + 1;
  keel_command view = command_of(command, command.time());
  view.version = command.version;
  view.internal = &command;
  return view;
}

Reply Machine::execute(const Command& command) {
  const keel_command view = view_for_execute(command);
  Reply reply = bytes_from("execute", functions_.execute, functions_.user, &view);
  if (functions_.records_results != 0) command.record_result(reply);
  return reply;
}

Result<Reply> Machine::execute_in_database(const Command& command) {
  if (schema_ != nullptr) schema_->tell_machine();
  const keel_command view = view_for_execute(command);
  const Inside inside(Place::callback);
  keel_buffer reply;
  const int status = functions_.execute(functions_.user, &view, &reply);
  if (reply.has_failed) throw std::bad_alloc();  // this replica stops, because the others may have the memory
  if (functions_.records_results != 0) command.record_result(reply.bytes);
  if (status != 0) return fail(ErrorCode::failed, std::move(reply.bytes));
  return std::move(reply.bytes);
}

void Machine::apply(std::span<Command> commands, Index up_to, Completion<Replies> done) {
  if (schema_ != nullptr) schema_->tell_machine();
  if (functions_.execute_run == nullptr) return SimpleMachine::apply(commands, up_to, std::move(done));
  Replies replies;
  replies.reserve(commands.size());
  while (replies.size() < commands.size()) {
    const std::span<Command> rest = commands.subspan(replies.size());
    if (rest.front().claim()) {
      execute_run(first_run_of(rest), replies);
    } else {
      replies.emplace_back();
    }
  }
  done(std::move(replies));
}

void Machine::execute_run(std::span<const Command> commands, Replies& replies) {
  run_views_.clear();
  run_bytes_.clear();
  for (const Command& command : commands) {
    run_views_.push_back(view_for_execute(command));
    if (commands.size() > 1) run_bytes_ += command.text();
  }
  keel_run run{run_views_.data(), sizeof(keel_command), commands.size(), run_views_[0].data, run_views_[0].size};
  if (commands.size() > 1) {
    run.bytes = run_bytes_.data();
    run.size = run_bytes_.size();
  }
  const std::size_t first = replies.size();
  split_replies(bytes_from("execute", functions_.execute_run, functions_.user, &run), commands.size(), replies);
  for (std::size_t at = first; functions_.records_results != 0 && at < replies.size(); ++at)
    commands[at - first].record_result(replies[at]);
  ++runs_;
}

Result<std::unique_ptr<SnapshotSource>> Machine::snapshot() {
  if (schema_ != nullptr) schema_->tell_machine();
  if (functions_.save_piece == nullptr) return SimpleMachine::snapshot();
  return save_in_pieces(functions_, thread_);
}

void Machine::restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) {
  auto counting = [this, inner = std::move(source)](std::size_t max_bytes, FunctionSource::Done take) {
    inner->read(max_bytes, [this, take = std::move(take)](Result<std::vector<std::byte>> piece) mutable {
      if (piece) bytes_taken_ += piece->size() + 1;
      take(std::move(piece));
    });
  };
  source = std::make_unique<FunctionSource>(std::move(counting));
  if (functions_.load_piece == nullptr) return SimpleMachine::restore(std::move(source), index, std::move(done));
  load_in_pieces(functions_, std::move(source), std::move(done));
}

void Machine::compute_digest(Completion<StateDigest> done) {
  if (functions_.loose_digest == nullptr) return SimpleMachine::compute_digest(std::move(done));
  StateDigest digest{.method = loose_method};
  keel_buffer reason;
  const int status = [&] {
    const Inside inside(Place::callback);
    return functions_.loose_digest(functions_.user, &digest.value, &reason);
  }();
  if (status == KEEL_UNSUPPORTED) return done(fail(ErrorCode::unsupported, "this state machine has no digest"));
  if (status != 0) throw_failure("loose_digest", status, reason);
  done(digest);
}

std::uint32_t Machine::version_needed_for(ByteView command) const { return versions_.needed_for(command); }

std::string Machine::release() const {
  const auto release_of = [](auto... each) { return release_of_code({reinterpret_cast<const void*>(each)...}); };
  return release_of(functions_.execute, functions_.execute_run, functions_.save, functions_.save_piece, functions_.load,
                    functions_.load_piece);
}

bool Machine::keeps_its_own_state() const {
  return functions_.save != nullptr || functions_.save_piece != nullptr || functions_.digest != nullptr ||
         functions_.loose_digest != nullptr || functions_.execute_run != nullptr;
}

std::optional<std::string> Machine::save() const {
  if (functions_.save == nullptr) return std::nullopt;
  return bytes_from("save", functions_.save, functions_.user);
}

bool Machine::load(std::string_view state) {
  if (functions_.load == nullptr) return false;
  bytes_from("load", functions_.load, functions_.user, state.data(), state.size());
  return true;
}

std::optional<StateDigest> Machine::quick_digest() const {
  if (functions_.digest == nullptr) return std::nullopt;
  StateDigest digest;
  bytes_from("digest", functions_.digest, functions_.user, &digest.value);
  return digest;
}

std::uint32_t Machine::machine_version() const { return std::max(static_cast<std::uint32_t>(functions_.version), 1u); }

std::function<std::string(std::string_view)> Machine::answerer() const {
  if (functions_.answer == nullptr) return {};
  return [this](std::string_view query) {
    return bytes_from("answer", functions_.answer, functions_.user, query.empty() ? "" : query.data(), query.size());
  };
}

extern "C" keel_error* keel_command_schedule(const keel_command* command, const void* id, size_t id_size,
                                             int64_t time_ms, const void* data, size_t size) {
  return guarded([&] {
    value_or_refuse(executing(command).schedule(bytes_of(id, id_size, "id"), WallTime(WallTime::duration(time_ms)),
                                                bytes_of(data, size, "data")));
  });
}

extern "C" keel_error* keel_command_record_result(const keel_command* command, const void* data, size_t size) {
  return guarded([&] { executing(command).record_result(bytes_of(data, size, "data")); });
}

extern "C" int keel_command_cancel(const keel_command* command, const void* id, size_t id_size) {
  bool was_set = false;
  keel_error_free(guarded([&] { was_set = executing(command).cancel(bytes_of(id, id_size, "id")); }));
  return was_set ? 1 : 0;
}

}  // namespace keel::c
