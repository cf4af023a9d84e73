#include "sim/operator/machine_stack.hpp"

#include <cerrno>
#include <cstdlib>
#include <system_error>
#include <utility>

#include <fmt/format.h>

#include "core/base/words.hpp"
#include "keel/port/simple_machine.hpp"
#include "keel/port/snapshot_source.hpp"
#include "keel/port/threaded_machine.hpp"
#include "runtime/machine/stack.hpp"
#include "sim/digest.hpp"
#include "sim/operator/ledger.hpp"

namespace keel::sim {
namespace {

constexpr double chance_of_sync = 0.1;
constexpr std::uint64_t longest_padding = 2000;

// A sixth of the commands set one of four timers, which may be overdue already, and a few cancel one. The result shows
// in the reply.
bool change_timer(const Command& command, Random random) {
  const std::string id = fmt::format("t{}", random.below(4));
  const std::uint64_t choice = random.below(30);
  if (choice == 0) return command.cancel(id);
  if (choice > 5) return false;
  const std::chrono::milliseconds delay(static_cast<std::int64_t>(random.below(2500)) - 500);
  return command.schedule(id, command.time() + delay, std::to_string(choice)).has_value();
}

// Executes "KEY+=TEXT", or a timer. The key's new value, which is also the reply, is a hash of the old value and the
// command. So each reply shows whether all earlier commands of that key were applied once and in order, and the state
// stays small.
Reply execute_on_keys(KeyValues& keys, const Command& command, bool sets_timers) {
  const std::string_view text = command.text();
  const std::string_view key = command.is_timer() ? command.timer_id : text.substr(0, text.find_first_of("+\n"));
  std::uint64_t hash = mix(digest_of(keys.get(key)), digest_of(key) + digest_of(text));
  if (sets_timers && change_timer(command, Random(hash))) ++hash;
  std::string value = fmt::format("{:016x}", hash);
  keys.put(key, value);
  return value;
}

// One reply in eight is long, and of another length on each node.
std::string padding_of(const Command& command, NodeId id) {
  Random random(command.index.value());
  if (random.below(8) != 0) return {};
  return std::string(reply_padding).append(random.fork(id.value()).below(longest_padding), '.');
}

// The state machine for StoreKind::memory.
class MemoryKeyMachine final : public SimpleMachine {
 public:
  explicit MemoryKeyMachine(ExecuteOnKeys execute) : execute_(std::move(execute)) {}

  Reply execute(const Command& command) override { return execute_(keys_, command); }
  [[nodiscard]] std::optional<std::string> save() const override { return keys_.save(); }
  bool load(std::string_view state) override { return keys_.load(state); }
  [[nodiscard]] bool takes_timer_batches() const override { return true; }
  [[nodiscard]] std::optional<StateDigest> quick_digest() const override { return keys_.digest(); }

 private:
  ExecuteOnKeys execute_;
  KeyMap keys_;
};

// A store behaves differently when it is short of space, and containers often have a tiny /dev/shm.
std::filesystem::path place_for_databases() {
  constexpr std::uintmax_t ample_bytes = std::uintmax_t{4} << 30;
  std::error_code failed;
  const std::filesystem::space_info memory = std::filesystem::space("/dev/shm", failed);
  return !failed && memory.available >= ample_bytes ? "/dev/shm" : std::filesystem::temp_directory_path();
}

// Hides that a machine is a DurableMachine. A user who needs neither sessions nor timers derives from StateMachine
// itself.
class PlainMachine final : public ForwardingMachine {
 public:
  explicit PlainMachine(StateMachine& inner) : ForwardingMachine(inner) {}
  [[nodiscard]] DurableMachine* durable_part() override { return nullptr; }
};

}  // namespace

std::string KeyMap::get(std::string_view key) {
  const auto found = values_.find(key);
  return found == values_.end() ? std::string() : found->second;
}

void KeyMap::put(std::string_view key, std::string_view value) {
  const auto [place, is_new] = values_.try_emplace(std::string(key));
  if (!is_new) digest_ -= mix(digest_of(key), digest_of(place->second));
  place->second = value;
  digest_ += mix(digest_of(key), digest_of(value));
}

std::string KeyMap::save() const {
  std::string saved;
  for (const auto& [key, value] : values_)
    saved.append(key).append("\n").append(value).append("\n");
  return saved;
}

bool KeyMap::load(std::string_view saved) {
  *this = {};
  while (!saved.empty()) {
    const std::string_view key = take_item(saved, '\n');
    if (!saved.contains('\n')) return false;
    put(key, take_item(saved, '\n'));
  }
  return true;
}

const std::filesystem::path& MachineFiles::directory() {
  if (!directory_.empty()) return directory_;
  std::string name = place_for_databases() / "keel-sim-XXXXXX";
  if (::mkdtemp(name.data()) == nullptr) throw std::system_error(errno, std::generic_category(), "create " + name);
  return directory_ = name;
}

// The directory's name stays, because a store may have been made for it.
void MachineFiles::copy_from(const MachineFiles& other) {
  if (!directory_.empty()) {
    std::filesystem::remove_all(directory_);
    std::filesystem::create_directory(directory_);
  }
  contents_ = synced_ = other.contents_;
  if (!other.directory_.empty())
    std::filesystem::copy(other.directory_, directory(), std::filesystem::copy_options::recursive);
}

MachineFiles::~MachineFiles() {
  std::error_code ignored;
  if (!directory_.empty()) std::filesystem::remove_all(directory_, ignored);
}

Result<DurableMachine::Values> FileKeyMachine::values() {
  const auto& stored = files_.contents().values;
  return Values(stored.begin(), stored.end());
}

void FileKeyMachine::apply_with(std::span<Command> commands, Index up_to, Finish finish, Completion<Replies> done) {
  Replies replies;
  for (const Command& command : commands)
    replies.push_back(execute_(files_.contents().keys, command));
  commit(up_to, finish ? finish(replies) : Values());
  if (random_.chance(chance_of_sync)) files_.sync();
  if (thread_ == nullptr) return done(std::move(replies));
  thread_->post([this, node = node_, replies = std::move(replies), done = std::move(done)]() mutable {
    if (node == node_) done(std::move(replies));
  });
}

Result<std::unique_ptr<SnapshotSource>> FileKeyMachine::snapshot() {
  return make_snapshot_source([saved = files_.contents().keys.save()]() mutable { return std::exchange(saved, {}); });
}

// The old state stays until the new one is complete.
void FileKeyMachine::restore_with(std::unique_ptr<SnapshotSource> source, Index index, Values values,
                                  Completion<void> done) {
  const auto saved = std::make_shared<std::string>();
  const auto take = [saved](std::string_view piece) -> Result<void> {
    saved->append(piece);
    return {};
  };
  read_snapshot(std::move(source), take,
                [this, saved, index, values = std::move(values), done = std::move(done)](Result<void> read) mutable {
                  if (!read) return done(std::move(read));
                  KeyMap keys;
                  if (!keys.load(*saved)) return done(fail(ErrorCode::invalid, "the snapshot has no keys"));
                  files_.contents().keys = std::move(keys);
                  files_.contents().values.clear();
                  commit(index, values);
                  files_.sync();
                  done({});
                });
}

void FileKeyMachine::commit(Index applied, const Values& values) {
  MachineFiles::Contents& contents = files_.contents();
  for (const auto& [name, value] : values) {
    if (value.empty()) {
      contents.values.erase(name);
    } else {
      contents.values[name] = value;
    }
  }
  contents.applied = applied;
  contents.history = history_.value_or(contents.history);
}

MachineRecipe recipe_of(const Schedule& schedule, const RunOptions& options) {
  MachineRecipe recipe{.parts = schedule.machine,
                       .sessions = options.sessions || (schedule.sessions && !options.machine),
                       .reply_bytes = schedule.seed % 2 == 0 ? longest_padding : SessionLimits().reply_bytes,
                       .disk_latency = (schedule.world.sync_latency + schedule.world.sync_jitter) / 2,
                       .make_users_machine = options.machine,
                       .make_database = {}};
  StoreKind& store = recipe.parts.store;
  if (options.machine) {
    store = StoreKind::memory;
    recipe.parts.timers = false;
  }
  if (store != StoreKind::sqlite && store != StoreKind::rocksdb) return recipe;
  if (options.databases != nullptr)
    recipe.make_database = store == StoreKind::sqlite ? options.databases->sqlite : options.databases->rocksdb;
  if (!recipe.make_database) store = StoreKind::files;
  return recipe;
}

MachineStack::MachineStack(const MachineRecipe& recipe, Needs needs)
    : is_durable_(recipe.is_durable()),
      machine_thread_(needs.executor, Duration(), needs.random.fork(1)),
      store_thread_(needs.executor, recipe.disk_latency, needs.random.fork(2)) {
  add_store(recipe, needs);
  if (recipe.is_durable() && !recipe.sessions && !recipe.parts.timers) wrap<PlainMachine>();
  if (recipe.parts.thread == ThreadPlace::inside) wrap<ThreadedMachine>(machine_thread_);
  if (recipe.parts.wrapper) wrap<ForwardingMachine>();
  if (recipe.parts.thread == ThreadPlace::outside) wrap<ThreadedMachine>(machine_thread_);
  MachineDriver::Options layers;
  if (recipe.sessions && !has_sessions(*layers_.back())) layers.sessions = {.reply_bytes = recipe.reply_bytes};
  driver_ = std::make_unique<MachineDriver>(*layers_.back(), layers);
}

MachineStack::~MachineStack() {
  driver_.reset();
  while (!layers_.empty())
    layers_.pop_back();
}

void MachineStack::add_store(const MachineRecipe& recipe, Needs& needs) {
  ExecuteOnKeys execute = [executed = std::move(needs.executed), timers = recipe.parts.timers, id = needs.id](
                              KeyValues& keys, const Command& command) {
    executed(command);
    return execute_on_keys(keys, command, timers) + padding_of(command, id);
  };
  if (recipe.make_users_machine) {
    layers_.push_back(recipe.make_users_machine(needs.id));
  } else if (recipe.make_database) {
    auto store = recipe.make_database(needs.files.directory(), std::move(execute));
    database_ = store.get();
    layers_.push_back(std::move(store));
  } else if (recipe.is_durable()) {
    layers_.push_back(
        std::make_unique<FileKeyMachine>(needs.files, &store_thread_, needs.random.fork(3), std::move(execute)));
  } else {
    layers_.push_back(std::make_unique<MemoryKeyMachine>(std::move(execute)));
  }
}

// The results of a round pass through the store's thread too. So they come late, and a process can end between a commit
// and its result.
decltype(ReplicaOptions::make_log) MachineStack::make_log() {
  if (database_ == nullptr) return {};
  return [this](Executor& /*executor*/, const LogIdentity& owner) {
    return database_->log_on(store_thread_)(store_thread_, owner);
  };
}

}  // namespace keel::sim
