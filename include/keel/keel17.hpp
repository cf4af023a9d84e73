// Keel for C++17: RAII and std::function over keel/keel.h, which has the full contract of each call. Link libkeel-c.
// docs/reference/c.md
//
// Objects can be moved, and used from any thread. A call without a callback blocks, and fails with KEEL_INVALID inside
// a callback. A callback is called exactly once: on Keel's thread, or before the call returns if that is refused at
// once.
//
// No exception of your functions reaches the library. One from the machine stops it, one from a query fails the read,
// one from a task makes it run again after a pause, and one from a callback is written to standard error.
#pragma once

#include <chrono>
#include <cstdint>
#include <cstdio>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "keel/keel.h"

namespace keel17 {

// All timeouts and intervals.
using Duration = std::chrono::milliseconds;
// A moment in the log's time.
using WallTime = std::chrono::time_point<std::chrono::system_clock, Duration>;

// A keel_error that owns its message.
struct Error {
  int code = KEEL_FAILED;
  int outcome = KEEL_OUTCOME_UNKNOWN;
  std::string message;
  std::uint64_t leader = 0;
  std::uint64_t first_available = 0;
  bool other_history = false;
};

// What `Result::value` throws.
class Exception : public std::runtime_error {
 public:
  explicit Exception(Error error) : std::runtime_error(error.message), error_(std::move(error)) {}
  [[nodiscard]] const Error& error() const { return error_; }

 private:
  Error error_;
};

// A value or an error, like std::expected. Asking for a value that is not there throws Exception.
template <class T = std::monostate>
class [[nodiscard]] Result {
 public:
  Result(T value = T()) : content_(std::move(value)) {}
  Result(Error error) : content_(std::move(error)) {}

  [[nodiscard]] bool has_value() const { return content_.index() == 0; }
  explicit operator bool() const { return has_value(); }
  [[nodiscard]] const Error& error() const { return std::get<1>(content_); }
  T& value() & { return check(), std::get<0>(content_); }
  const T& value() const& { return check(), std::get<0>(content_); }
  T value() && { return std::move(value()); }
  T& operator*() & { return value(); }
  const T& operator*() const& { return value(); }
  T operator*() && { return std::move(value()); }
  T* operator->() { return &value(); }
  const T* operator->() const { return &value(); }

 private:
  void check() const {
    if (!has_value()) throw Exception(error());
  }
  std::variant<T, Error> content_;
};

// Gets the result of a call. May be empty.
template <class T>
using Done = std::function<void(Result<T>)>;

// A keel_result: the reply to a command or a read, or a piece of a snapshot.
struct Answer {
  std::string reply;
  std::uint64_t index = 0;
  std::uint64_t term = 0;
  std::uint64_t offset = 0;
  bool is_last = false;
};

// A command or a timer that a consumer gets.
struct FollowedCommand {
  std::string text;
  std::optional<std::string> timer_id;
  std::uint64_t index = 0;
  std::uint64_t term = 0;
  WallTime time;
};
// Commands in log order.
using Batch = std::vector<FollowedCommand>;

// The outcome of each command of `submit_all`.
using Answers = std::vector<Result<Answer>>;

// Options of one call. As everywhere here, a time of 0 selects the default.
struct CallOptions {
  Duration timeout{};
  keel_read_level read_level = KEEL_READ_LINEARIZABLE;
  Duration max_age{};
  std::uint64_t expected_term = 0;
};

// Gets a keel_log_level, a subject and a line.
using Log = std::function<void(int level, std::string_view subject, std::string_view text)>;

namespace detail {

template <class T, void (*release)(T*)>
struct Free {
  void operator()(T* pointer) const { release(pointer); }
};
template <class T, void (*release)(T*)>
using Owned = std::unique_ptr<T, Free<T, release>>;

inline Error copy(const keel_error& e) {
  return {e.code, e.outcome, e.message, e.leader, e.first_available, e.other_history != 0};
}
inline Answer copy(const keel_result& r) { return {{r.data, r.size}, r.index, r.term, r.offset, r.is_last != 0}; }
inline Batch copy(const keel_batch& batch) {
  Batch all;
  all.reserve(batch.count);
  for (std::size_t i = 0; i < batch.count; ++i) {
    const keel_command& c = *batch.commands[i];
    all.push_back({{c.data, c.size}, std::nullopt, c.index, c.term, WallTime(Duration(c.time_ms))});
    if (c.timer_id != nullptr) all.back().timer_id.emplace(c.timer_id, c.timer_id_size);
  }
  return all;
}

inline Answers copy(const keel_results& given) {
  Answers all;
  all.reserve(given.count);
  for (std::size_t i = 0; i < given.count; ++i)
    given.errors[i] != nullptr ? all.emplace_back(copy(*given.errors[i])) : all.emplace_back(copy(*given.results[i]));
  return all;
}

inline Error take(keel_error* error) { return copy(*Owned<keel_error, keel_error_free>(error)); }
inline Result<> check(keel_error* error) { return error == nullptr ? Result<>() : take(error); }

// Calls a function of keel.h whose last parameter is an output, and returns what `make` makes of that.
template <class Output, class Make, class Function, class... Arguments>
auto get(Make make, Function function, Arguments... arguments) -> Result<std::invoke_result_t<Make, Output*>> {
  Output* output = nullptr;
  if (keel_error* error = function(arguments..., &output)) return take(error);
  return make(output);
}
template <class Handle, class Output, class Function, class... Arguments>
Result<Handle> handle(Function function, Arguments... arguments) {
  return get<Output>([](Output* output) { return Handle(output); }, function, arguments...);
}
template <class Function, class... Arguments>
Result<Answer> answer(Function function, Arguments... arguments) {
  const auto make = [](keel_result* result) { return copy(*Owned<keel_result, keel_result_free>(result)); };
  return get<keel_result>(make, function, arguments...);
}

// Returns 0, or 1 after it has given `report` the text of what `body` has thrown.
template <class Body, class Report>
int attempt(Body body, Report report) noexcept {
  try {
    body();
    return 0;
  } catch (const std::exception& thrown) {
    report(thrown.what());
  } catch (...) {
    report("something other than a std::exception was thrown");
  }
  return 1;
}
template <class Body>
int fill(keel_buffer* buffer, Body body) noexcept {
  const auto append = [buffer](std::string_view bytes) { keel_buffer_append(buffer, bytes.data(), bytes.size()); };
  return attempt([&] { append(body()); }, append);
}
template <class Body>
void shield(Body body) noexcept {
  attempt(body, [](const char* what) { std::fprintf(stderr, "keel: a callback threw an exception: %s\n", what); });
}

template <class T, class Output>
void finish(void* user, const keel_error* error, const Output* output) noexcept {
  const std::unique_ptr<Done<T>> done(static_cast<Done<T>*>(user));
  if (*done) shield([&] { (*done)(error != nullptr ? Result<T>(copy(*error)) : Result<T>(copy(*output))); });
}
// Calls an `_async` function of keel.h.
template <class Output = keel_result, class T, class Function, class... Arguments>
void begin(Done<T> done, Function function, Arguments... arguments) {
  auto* user = new Done<T>(std::move(done));
  const Owned<keel_error, keel_error_free> error(function(arguments..., &finish<T, Output>, user));
  if (error) finish<T, Output>(user, error.get(), nullptr);
}

// Converts to a pointer that is valid until the end of the full expression.
class Call {
 public:
  explicit Call(const CallOptions& o)
      : options_{sizeof options_, o.timeout.count(), o.max_age.count(), o.read_level, o.expected_term} {}
  operator const keel_call_options*() const { return &options_; }

 private:
  keel_call_options options_;
};

template <class Struct>
Struct cleared() {
  Struct all{};
  all.struct_size = sizeof all;
  return all;
}
inline std::vector<const char*> pointers(const std::vector<std::string>& texts) {
  std::vector<const char*> all;
  all.reserve(texts.size());
  for (const std::string& text : texts)
    all.push_back(text.c_str());
  return all;
}

template <class T>
void destroy(void* user) noexcept {
  delete static_cast<T*>(user);
}
// Makes `options` own `state`, which has a Log, once the handle is open.
template <class Options, class State>
void attach(Options& options, State* state) {
  options.user = state;
  options.closed = destroy<State>;
  if (!state->log) return;
  options.log = [](void* user, int level, const char* subject, const char* text) {
    shield([&] { static_cast<State*>(user)->log(level, subject, text); });
  };
}

}  // namespace detail

// A committed command, or a timer that fires. Valid while `Machine::execute` runs.
class Command {
 public:
  explicit Command(const keel_command& command) : command_(command) {}

  [[nodiscard]] std::string_view text() const { return {command_.data, command_.size}; }
  [[nodiscard]] std::uint64_t index() const { return command_.index; }
  [[nodiscard]] std::uint64_t term() const { return command_.term; }
  [[nodiscard]] WallTime time() const { return WallTime(Duration(command_.time_ms)); }
  [[nodiscard]] std::uint64_t version() const { return command_.version; }
  [[nodiscard]] bool is_timer() const { return command_.timer_id != nullptr; }
  [[nodiscard]] std::string_view timer_id() const { return {command_.timer_id, command_.timer_id_size}; }

  Result<> schedule(std::string_view id, WallTime when, std::string_view data = {}) const {
    return detail::check(keel_command_schedule(&command_, id.data(), id.size(), when.time_since_epoch().count(),
                                               data.data(), data.size()));
  }
  bool cancel(std::string_view id) const { return keel_command_cancel(&command_, id.data(), id.size()) != 0; }

 private:
  const keel_command& command_;
};

// The functions of a keel_machine. What they refer to must outlive the replica. `execute` is required, and so are
// `save` and `load` unless `keeps_whole_log` is set.
struct Machine {
  std::function<std::string(const Command&)> execute;
  std::function<std::string()> save;
  std::function<bool(std::string_view state)> load;  // false: the bytes are not valid
  std::function<std::string(std::string_view query)> answer;
  std::function<std::uint64_t()> digest;
  std::uint32_t version = 1;
  std::function<std::uint32_t(std::string_view command)> version_needed_for = {};
  bool keeps_whole_log = false;
};

// The common fields of keel_replica_options. `tune` sets any other.
struct ReplicaOptions {
  std::string cluster;
  std::uint64_t id = 0;
  std::map<std::uint64_t, std::string> members;
  std::string directory;
  keel_start start = KEEL_START_JOIN_OR_FOUND;
  bool sessions = false;
  bool machine_thread = false;
  std::vector<std::string> join_through = {};
  std::string admin_listen = {};
  std::string client_listen = {};
  std::string tls_directory = {};
  Log log = {};
  std::function<void(keel_replica_options&)> tune = {};  // may not change `log`, `closed` and `user`
  Duration max_machine_stall{};                          // or Duration(KEEL_NONE)
  std::uint64_t min_election_voters = 0;
  std::string own_address = {};
  bool exactly_once = true;
};

// The fields of keel_client_options.
struct ClientOptions {
  std::vector<std::string> servers;
  std::string cluster;
  bool exactly_once = true;
  std::string token_file = {};
  std::string tls_directory = {};
  std::string user = {};
  std::string password_file = {};
  Log log = {};
};

// The fields of keel_follow_options.
struct FollowOptions {
  std::string name = {};
  Duration wait{};  // or Duration(KEEL_NONE)
  Duration timeout{};
  std::size_t max_bytes = 0;
  Duration linger{};  // or Duration(KEEL_NONE)
  keel_history history{};
};

// Owns a keel_status.
using Status = detail::Owned<keel_status, keel_status_free>;
// Owns a keel_check.
using Check = detail::Owned<keel_check, keel_check_free>;
// Keeps a function of `Replica::while_leading` registered. Its destructor waits for the function to return.
using LeaderTask = detail::Owned<keel_task, keel_task_free>;

// One time of leadership. Valid while the function that got it runs.
class Leadership {
 public:
  explicit Leadership(keel_leadership* leadership) : leadership_(leadership) {}

  [[nodiscard]] std::uint64_t token() const { return keel_leadership_token(leadership_); }
  [[nodiscard]] bool has_ended() const { return wait_for(Duration(0)); }
  // Returns `has_ended()`, as soon as that is true.
  bool wait_for(Duration timeout) const {
    return keel_leadership_wait(leadership_, timeout.count() < 0 ? 0 : timeout.count()) != 0;
  }
  void wait() const { keel_leadership_wait(leadership_, KEEL_NONE); }

 private:
  keel_leadership* leadership_;
};

// Reads what the machine has executed: in order, each command once. One call at a time.
class Consumer {
 public:
  explicit Consumer(keel_consumer* handle) : handle_(handle) {}

  Result<Batch> next() {
    const auto make = [](keel_batch* batch) {
      return detail::copy(*detail::Owned<keel_batch, keel_batch_free>(batch));
    };
    return detail::get<keel_batch>(make, keel_consumer_next, handle_.get());
  }
  void next(Done<Batch> done) { detail::begin<keel_batch>(std::move(done), keel_consumer_next_async, handle_.get()); }
  Result<Answer> read_snapshot() { return detail::answer(keel_consumer_read_snapshot, handle_.get()); }
  Result<> release() { return detail::check(keel_consumer_release(handle_.get())); }
  [[nodiscard]] std::uint64_t position() const { return keel_consumer_position(handle_.get()); }
  [[nodiscard]] keel_history history() const { return keel_consumer_history(handle_.get()); }
  void close() { keel_consumer_close(handle_.get()); }

 private:
  detail::Owned<keel_consumer, keel_consumer_free> handle_;
};

// What replicas, sessions and clients have in common: they own a handle, and take commands.
template <class Handle, void (*release)(Handle*), auto blocking, auto asynchronous>
class Submitter {
 public:
  explicit Submitter(Handle* handle) : handle_(handle) {}

  Result<Answer> submit(std::string_view command, const CallOptions& options = {}) {
    return detail::answer(blocking, get(), command.data(), command.size(), detail::Call(options));
  }
  void submit(std::string_view command, const CallOptions& options, Done<Answer> done) {
    detail::begin(std::move(done), asynchronous, get(), command.data(), command.size(), detail::Call(options));
  }
  // For the functions of keel.h. Null after a move.
  [[nodiscard]] Handle* get() const { return handle_.get(); }

 protected:
  template <class Function>
  Result<Consumer> follow_with(Function function, std::uint64_t from, const FollowOptions& o) {
    const keel_follow_options options{sizeof options, o.name.c_str(),   o.wait.count(),   o.timeout.count(),
                                      o.max_bytes,    o.linger.count(), o.history.number, o.history.rank};
    return detail::handle<Consumer, keel_consumer>(function, get(), from, &options);
  }

 private:
  detail::Owned<Handle, release> handle_;
};

// Commands that are applied exactly once.
using Session = Submitter<keel_session, keel_session_free, keel_session_submit, keel_session_submit_async>;

// One replica of a cluster. The destructor closes it; inside a callback or a task, in the background.
class Replica : public Submitter<keel_replica, keel_replica_free, keel_replica_submit, keel_replica_submit_async> {
 public:
  using Submitter::Submitter;
  // Runs between two commands, and returns the reply.
  using Query = std::function<std::string()>;

  static Result<Replica> open(const ReplicaOptions& options, Machine machine) {
    auto state = std::make_unique<State>(State{std::move(machine), options.log});
    const keel_machine functions = functions_of(state->machine);
    auto replica = with_options(options, [&](keel_replica_options& all) {
      detail::attach(all, state.get());
      return detail::handle<Replica, keel_replica>(keel_replica_open, &all, &functions);
    });
    if (replica) std::ignore = state.release();
    return replica;
  }
  // Makes the directory of a new cluster's member from a backup.
  static Result<> restore(const ReplicaOptions& options, const std::string& path, std::uint64_t above = 0) {
    return with_options(options, [&](const keel_replica_options& all) {
      return detail::check(keel_restore(&all, path.c_str(), above));
    });
  }
  Result<> close() { return detail::check(keel_replica_close(get())); }

  Result<> wait_until_ready(const CallOptions& options = {}) {
    return detail::check(keel_replica_wait_until_ready(get(), detail::Call(options)));
  }

  Result<Answers> submit_all(const std::vector<std::string>& commands, const CallOptions& options = {}) {
    std::vector<std::size_t> sizes;
    sizes.reserve(commands.size());
    for (const std::string& command : commands)
      sizes.push_back(command.size());
    const auto make = [](keel_results* results) {
      return detail::copy(*detail::Owned<keel_results, keel_results_free>(results));
    };
    return detail::get<keel_results>(make, keel_replica_submit_all, get(), detail::pointers(commands).data(),
                                     sizes.data(), sizes.size(), detail::Call(options));
  }

  Result<Answer> read(Query query, const CallOptions& options = {}) {
    Read call{std::move(query), {}};
    return detail::answer(keel_replica_read, get(), ask, &call, detail::Call(options));
  }
  void read(Query query, const CallOptions& options, Done<Answer> done) {
    const auto finish = [](void* user, const keel_error* error, const keel_result* result) {
      const std::unique_ptr<Read> call(static_cast<Read*>(user));
      detail::finish<Answer>(call->done.release(), error, result);
    };
    auto* call = new Read{std::move(query), std::make_unique<Done<Answer>>(std::move(done))};
    const detail::Owned<keel_error, keel_error_free> error(
        keel_replica_read_async(get(), ask, detail::Call(options), finish, call));
    if (error) finish(call, error.get(), nullptr);
  }

  Result<Session> open_session(const CallOptions& options = {}) {
    return detail::handle<Session, keel_session>(keel_session_open, get(), detail::Call(options));
  }
  Result<Consumer> follow(std::uint64_t from, const FollowOptions& options = {}) {
    return follow_with(keel_replica_follow, from, options);
  }
  Result<LeaderTask> while_leading(std::function<void(const Leadership&)> function) {
    using Function = decltype(function);
    auto kept = std::make_unique<Function>(std::move(function));
    const auto run = [](void* user, keel_leadership* leadership) {
      detail::attempt([&] { (*static_cast<Function*>(user))(Leadership(leadership)); },
                      [leadership](const char* what) { keel_leadership_fail(leadership, what); });
    };
    auto task = detail::handle<LeaderTask, keel_task>(keel_replica_while_leading, get(), +run,
                                                      &detail::destroy<Function>, kept.get());
    if (task) std::ignore = kept.release();
    return task;
  }

  Result<Status> status() { return detail::handle<Status, keel_status>(keel_replica_status, get()); }
  Result<Check> verify(const CallOptions& options = {}) {
    return detail::handle<Check, keel_check>(keel_replica_verify, get(), detail::Call(options));
  }
  Result<> transfer_leadership(std::uint64_t to = 0) {
    return detail::check(keel_replica_transfer_leadership(get(), to));
  }
  Result<Answer> change_settings(const std::vector<keel_pair>& settings, const CallOptions& options = {}) {
    return detail::answer(keel_replica_change_settings, get(), settings.data(), settings.size(), detail::Call(options));
  }
  // These two set `struct_size`.
  Result<Answer> change_members(std::vector<keel_member_change> changes, std::uint64_t expected = 0,
                                const CallOptions& options = {}) {
    for (keel_member_change& change : changes)
      change.struct_size = sizeof change;
    return detail::answer(keel_replica_change_members, get(), changes.data(), changes.size(), expected,
                          detail::Call(options));
  }
  Result<> change_user(keel_user_change change, const CallOptions& options = {}) {
    change.struct_size = sizeof change;
    return detail::check(keel_replica_change_user(get(), &change, detail::Call(options)));
  }
  Result<Answer> take_snapshot(const CallOptions& options = {}) {
    return detail::answer(keel_replica_take_snapshot, get(), detail::Call(options));
  }
  Result<Answer> backup(const std::string& path, const CallOptions& options = {}) {
    return detail::answer(keel_replica_backup, get(), path.c_str(), detail::Call(options));
  }

 private:
  struct State {
    Machine machine;
    Log log;
  };
  struct Read {
    Query query;
    std::unique_ptr<Done<Answer>> done;
  };

  static int ask(void* user, std::uint64_t, std::int64_t, keel_buffer* answer) {
    return detail::fill(answer, std::ref(static_cast<Read*>(user)->query));
  }
  static Machine& of(void* user) { return *static_cast<Machine*>(user); }

  static keel_machine functions_of(Machine& machine) {
    auto all = detail::cleared<keel_machine>();
    all.user = &machine;
    all.version = machine.version;
    all.keeps_whole_log = machine.keeps_whole_log ? 1 : 0;
    all.execute = [](void* user, const keel_command* command, keel_buffer* reply) {
      return detail::fill(reply, [&] { return of(user).execute(Command(*command)); });
    };
    all.save = [](void* user, keel_buffer* state) { return detail::fill(state, std::ref(of(user).save)); };
    all.load = [](void* user, const char* state, std::size_t size, keel_buffer* reason) {
      return detail::fill(reason, [&] {
        return of(user).load({state, size}) ? "" : throw std::invalid_argument("the snapshot is not valid");
      });
    };
    all.answer = [](void* user, const char* query, std::size_t size, keel_buffer* reply) {
      return detail::fill(reply, [&] { return of(user).answer({query, size}); });
    };
    all.digest = [](void* user, std::uint64_t* hash, keel_buffer* reason) {
      return detail::fill(reason, [&] { return *hash = of(user).digest(), ""; });
    };
    all.version_needed_for = [](void* user, const char* command, std::size_t size, std::uint64_t* version,
                                keel_buffer* reason) {
      return detail::fill(reason, [&] { return *version = of(user).version_needed_for({command, size}), ""; });
    };
    if (!machine.version_needed_for) all.version_needed_for = nullptr;
    if (!machine.execute) all.execute = nullptr;
    if (!machine.save) all.save = nullptr;
    if (!machine.load) all.load = nullptr;
    if (!machine.answer) all.answer = nullptr;
    if (!machine.digest) all.digest = nullptr;
    return all;
  }

  template <class Use>
  static std::invoke_result_t<Use, keel_replica_options&> with_options(const ReplicaOptions& given, Use use) {
    std::vector<keel_member> members;
    members.reserve(given.members.size());
    for (const auto& [id, address] : given.members)
      members.push_back({id, address.c_str()});
    const std::vector<const char*> join_through = detail::pointers(given.join_through);
    auto all = detail::cleared<keel_replica_options>();
    all.cluster = given.cluster.c_str();
    all.id = given.id;
    all.members = members.data();
    all.member_count = members.size();
    all.directory = given.directory.c_str();
    all.start = given.start;
    all.sessions = given.sessions ? 1 : 0;
    all.exactly_once = given.exactly_once ? 1 : KEEL_NONE;
    all.machine_thread = given.machine_thread ? 1 : 0;
    all.join_through = join_through.data();
    all.join_through_count = join_through.size();
    all.admin_listen = given.admin_listen.c_str();
    all.client_listen = given.client_listen.c_str();
    all.tls_directory = given.tls_directory.c_str();
    all.max_machine_stall_ms = given.max_machine_stall.count();
    all.min_election_voters = given.min_election_voters;
    if (!given.own_address.empty()) all.own_address = given.own_address.c_str();
    if (given.tune) given.tune(all);
    return use(all);
  }
};

// A connection to a cluster, for a program outside it. The destructor closes it.
class Client : public Submitter<keel_client, keel_client_free, keel_client_submit, keel_client_submit_async> {
 public:
  using Submitter::Submitter;

  static Result<Client> open(const ClientOptions& options) {
    auto state = std::make_unique<State>(State{options.log});
    const std::vector<const char*> servers = detail::pointers(options.servers);
    auto all = detail::cleared<keel_client_options>();
    all.cluster = options.cluster.c_str();
    all.servers = servers.data();
    all.server_count = servers.size();
    all.exactly_once = options.exactly_once ? 1 : KEEL_NONE;
    all.token_file = options.token_file.c_str();
    all.tls_directory = options.tls_directory.c_str();
    all.user_name = options.user.c_str();
    all.password_file = options.password_file.c_str();
    detail::attach(all, state.get());
    auto client = detail::handle<Client, keel_client>(keel_client_open, &all);
    if (client) std::ignore = state.release();
    return client;
  }
  Result<> close() { return detail::check(keel_client_close(get())); }

  Result<Answer> read(std::string_view query, const CallOptions& options = {}) {
    return detail::answer(keel_client_read, get(), query.data(), query.size(), detail::Call(options));
  }
  void read(std::string_view query, const CallOptions& options, Done<Answer> done) {
    detail::begin(std::move(done), keel_client_read_async, get(), query.data(), query.size(), detail::Call(options));
  }
  Result<Consumer> follow(std::uint64_t from, const FollowOptions& options = {}) {
    return follow_with(keel_client_follow, from, options);
  }

 private:
  struct State {
    Log log;
  };
};

}  // namespace keel17
