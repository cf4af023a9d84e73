#include "keel/sim/schedule.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <map>
#include <span>

#include <fmt/format.h>

#include "core/base/words.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;

constexpr std::string_view first_line = "keel-sim schedule 1";
constexpr std::size_t most_nodes = 9;
constexpr Duration longest = 1h;

constexpr std::array<std::string_view, fault_kinds> kind_names = {
    "weather",      "bad_link",   "isolate",        "split",          "cut_pair",
    "one_way",      "crash",      "crash_all",      "pause",          "transfer",
    "step_down",    "fire_timer", "slow_disk",      "hang_disk",      "break_disk",
    "fill_disk",    "rot",        "lose_directory", "old_copy",       "lose_writes",
    "clock_rate",   "clock_stop", "clock_jump",     "change_members", "renew_disk",
    "stray_leader", "cut_log",    "lose_entries",   "change_settings"};
constexpr std::array<std::string_view, step_kinds> step_names = {
    "grow",         "remove",          "replace",         "move",           "change_role",
    "roll",         "cancel_join",     "absent_member",   "found_again",    "restore",
    "recover",      "old_machine",     "empty_directory", "second_cluster", "old_copy",
    "clone",        "taken_id",        "taken_address",   "join_twice",     "saturate",
    "hang_machine", "damage_snapshot", "name_consumers",  "wrong_stack",    "damage_log_end"};
constexpr std::array<std::string_view, 4> store_names = {"memory", "files", "sqlite", "rocksdb"};
constexpr std::array<std::string_view, 3> thread_names = {"none", "inside", "outside"};
constexpr std::array<std::string_view, 4> call_names = {"get", "set", "append", "compare_and_set"};
constexpr std::array<std::string_view, 4> level_names = {"linearizable", "lease", "bounded", "local"};  // as ReadLevel

// The settings that only a run of whole replicas uses.
template <class S, class F>
void each_replica_setting(S& schedule, F f) {
  f("store", schedule.machine.store);
  f("thread", schedule.machine.thread);
  f("wrapper", schedule.machine.wrapper);
  f("timers", schedule.machine.timers);
  f("max_machine_stall", schedule.world.node.max_machine_stall);
  f("max_held_log_bytes", schedule.world.node.max_held_log_bytes);
}

// Calls `f(name, value)` for each setting. Settings that are not listed here are never drawn.
template <class S, class F>
void each_setting(S& schedule, F f) {
  auto& world = schedule.world;
  auto& raft = world.node.raft;
  f("storm", schedule.storm);
  f("sessions", schedule.sessions);
  f("nodes", world.nodes);
  f("founders", world.founders);
  f("pre_vote", world.pre_vote);
  f("check_quorum", world.check_quorum);
  f("encode", world.encode);
  f("log", world.log);
  f("segment_bytes", world.segment_bytes);
  f("first_segment_bytes", world.first_segment_bytes);
  f("sync_latency", world.sync_latency);
  f("sync_jitter", world.sync_jitter);
  f("grain", world.grain);
  f("min_latency", world.link.min_latency);
  f("max_latency", world.link.max_latency);
  f("election_timeout", raft.election_timeout);
  f("heartbeat_interval", raft.heartbeat_interval);
  f("write_stall_timeout", raft.write_stall_timeout);
  f("split_vote_detection", raft.split_vote_detection);
  f("eager_commit", raft.eager_commit);
  f("max_append_delay", raft.max_append_delay);
  f("max_append_entries", raft.max_append_entries);
  f("max_append_bytes", raft.max_append_bytes);
  f("max_inflight_messages", raft.max_inflight_messages);
  f("max_inflight_bytes", raft.max_inflight_bytes);
  f("max_uncommitted_bytes", raft.max_uncommitted_bytes);
  f("log_cache_bytes", raft.log_cache_bytes);
  f("max_pending_reads", raft.max_pending_reads);
  f("max_apply_entries", world.node.max_apply_entries);
  f("max_waiting_commands", world.node.max_waiting_commands);
  f("max_waiting_reads", world.node.max_waiting_reads);
  f("machine_latency", world.machine_latency);
  f("durable_machine", world.durable_machine);
  f("snapshot_log_bytes", world.node.snapshot_log_bytes);
  f("snapshot_log_ratio", world.node.snapshot_log_ratio);
  f("scrub_interval", world.node.scrub_interval);
  f("check_interval", world.node.check_interval);
  f("snapshot_part_bytes", world.snapshot_part_bytes);
  f("snapshot_piece_bytes", world.snapshot_piece_bytes);
  f("lease", world.lease);
  f("automatic_start", schedule.automatic_start);
  if (schedule.whole_replicas) each_replica_setting(schedule, f);
}

// Calls `f(name, value)` for each parameter of a fault except time, kind and node. Zero values are left out of a
// schedule's text.
template <class P, class F>
void each_parameter(P& fault, F f) {
  f("other", fault.other);
  f("with", fault.with);
  f("learners", fault.learners);
  f("witnesses", fault.witnesses);
  f("inbound", fault.inbound);
  f("loss", fault.loss);
  f("duplicate", fault.duplicate);
  f("reorder", fault.reorder);
  f("spike", fault.spike);
  f("hint", fault.hint);
  f("slower", fault.slower);
  f("spike_latency", fault.spike_latency);
  f("bandwidth", fault.bandwidth);
  f("timer", fault.timer);
  f("mid_write", fault.mid_write);
  f("change_settings", fault.change_settings);
  f("op", fault.op);
  f("nth", fault.nth);
  f("power_cut", fault.power_cut);
  f("room", fault.room);
  f("rate", fault.rate);
  f("by", fault.by);
  f("place", fault.place);
  f("alarmed", fault.alarmed);
  f("machine_only", fault.machine_only);
}
template <class P, class F>
void each_operation_field(P& operation, F f) {
  f("size", operation.size);
  f("patience", operation.patience);
  f("deadline", operation.deadline);
  f("logged", operation.logged);
  f("level", operation.level);
  f("age", operation.age);
  f("forward", operation.forward);
  f("own_term", operation.own_term);
}

// Values as text. Times are whole microseconds, written as seconds.
std::string text_of(bool value) { return value ? "1" : "0"; }
std::string text_of(NodeId value) { return std::to_string(value.value()); }
std::string text_of(LogKind value) { return value == LogKind::memory ? "memory" : "write_ahead"; }
std::string text_of(ReadLevel value) { return std::string(level_names[static_cast<std::size_t>(value)]); }
std::string text_of(DiskOp value) { return std::string(to_string(value)); }
std::string text_of(StoreKind value) { return std::string(to_string(value)); }
std::string text_of(ThreadPlace value) { return std::string(to_string(value)); }
std::string text_of(Duration value) {
  const auto us = value / 1us;
  return fmt::format("{}.{:06}s", us / 1'000'000, us % 1'000'000);
}
template <std::unsigned_integral T>
std::string text_of(T value) {
  return std::to_string(value);
}

template <std::unsigned_integral T>
bool read(std::string_view text, T& value) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  return error == std::errc() && end == text.data() + text.size();
}
bool read(std::string_view text, bool& value) {
  value = text == "1";
  return text == "1" || text == "0";
}
bool read(std::string_view text, NodeId& value) {
  std::uint64_t number = 0;
  const bool good = read(text, number) && number <= most_nodes;
  value = NodeId(number);
  return good;
}
bool read(std::string_view text, LogKind& value) {
  value = text == "memory" ? LogKind::memory : LogKind::write_ahead;
  return text == "memory" || text == "write_ahead";
}
template <class Enum, std::size_t N>
bool read_name(std::string_view text, const std::array<std::string_view, N>& names, Enum& value) {
  const auto found = std::ranges::find(names, text);
  value = static_cast<Enum>(found == names.end() ? 0 : found - names.begin());
  return found != names.end();
}
bool read(std::string_view text, ReadLevel& value) { return read_name(text, level_names, value); }
bool read(std::string_view text, StoreKind& value) { return read_name(text, store_names, value); }
bool read(std::string_view text, ThreadPlace& value) { return read_name(text, thread_names, value); }
bool read(std::string_view text, DiskOp& value) {
  for (std::size_t i = 0; i < disk_ops; ++i) {
    value = static_cast<DiskOp>(i);
    if (to_string(value) == text) return true;
  }
  return false;
}
bool read(std::string_view text, Duration& value) {
  if (!text.ends_with('s')) return false;
  text.remove_suffix(1);
  const std::size_t dot = std::min(text.find('.'), text.size());
  std::string fraction(text.substr(std::min(dot + 1, text.size())));
  if (fraction.size() > 6) return false;
  fraction.resize(6, '0');
  std::uint64_t seconds = 0;
  std::uint64_t us = 0;
  if (!read(text.substr(0, dot), seconds) || !read(fraction, us)) return false;
  if (seconds > static_cast<std::uint64_t>(longest / 1s)) return false;
  value = std::chrono::seconds(seconds) + std::chrono::microseconds(us);
  return true;
}

std::string whom(NodeId node, bool leader) {
  return node == nobody ? std::string("all") : fmt::format("{}{}", leader ? "leader|" : "node", node.value());
}

std::vector<std::string_view> words(std::string_view line) {
  std::vector<std::string_view> found;
  while (!line.empty())
    found.push_back(take_item(line, ' '));
  std::erase(found, "");
  return found;
}

// Reads one schedule, line by line.
class Parser {
 public:
  Result<Schedule> parse(std::string_view text) {
    schedule_.storm = 45s;
    while (!text.empty() && wrong_.empty()) {
      ++line_;
      read_line(take_item(text, '\n'));
    }
    if (line_ == 0) wrong_ = fmt::format("the first line must be '{}'", first_line);
    if (!wrong_.empty()) return fail(ErrorCode::invalid, fmt::format("schedule, line {}: {}", line_, wrong_));
    check_whole();
    if (!wrong_.empty()) return fail(ErrorCode::invalid, "schedule: " + wrong_);
    return std::move(schedule_);
  }

 private:
  void read_line(std::string_view line) {
    if (line_ == 1) {
      if (line != first_line) wrong_ = fmt::format("the first line must be '{}'", first_line);
      return;
    }
    const auto parts = words(line);
    if (parts.empty() || parts[0].starts_with('#')) return;
    if (parts[0] == "fault") return read_fault(parts);
    if (parts[0] == "client") return read_operation(parts);
    if (parts[0] == "operator") return read_step(parts);
    if (parts.size() != 2) return reject("a setting and its value", line);
    if (parts[0] == "profile") {
      schedule_.profile = parts[1];
      return;
    }
    // `whole_replicas` is not set yet, because the operator's lines come after the settings.
    const auto each = [this](auto f) {
      f("seed", schedule_.seed);
      each_setting(schedule_, f);
      each_replica_setting(schedule_, f);
    };
    if (!read_named(parts[0], parts[1], parts[1], each)) complain(fmt::format("unknown setting '{}'", parts[0]));
  }

  // fault TIME KIND NODE for TIME name=value ...
  void read_fault(std::span<const std::string_view> parts) {
    if (parts.size() < 6 || parts[4] != "for") return reject("'fault TIME KIND NODE for TIME'", parts[0]);
    PlannedFault fault;
    if (!read_name(parts[2], kind_names, fault.kind)) return complain(fmt::format("unknown fault '{}'", parts[2]));
    good(read(parts[1], fault.at), parts[1]);
    read_whom(parts[3], fault.node, fault.leader);
    good(read(parts[5], fault.lasts), parts[5]);
    read_fields(parts.subspan(6), [&](auto f) { each_parameter(fault, f); });
    schedule_.faults.push_back(fault);
  }

  // client NUMBER #NUMBER TIME NODE CALL KEY name=value ...
  void read_operation(std::span<const std::string_view> parts) {
    if (parts.size() < 7 || !parts[2].starts_with('#') || !parts[6].starts_with('k')) {
      return reject("'client NUMBER #NUMBER TIME NODE CALL kNUMBER'", parts[0]);
    }
    PlannedOperation operation;
    good(read(parts[1], operation.client) && operation.client >= 1 && operation.client <= 1000, parts[1]);
    good(read(parts[2].substr(1), operation.number), parts[2]);
    good(read(parts[3], operation.at), parts[3]);
    read_whom(parts[4], operation.node, operation.leader);
    if (operation.node == nobody) return reject("a node", parts[4]);
    if (!read_name(parts[5], call_names, operation.call))
      return reject("get, set, append or compare_and_set", parts[5]);
    good(read(parts[6].substr(1), operation.key), parts[6]);
    operation.forward = false;  // fields that are not listed are 0
    read_fields(parts.subspan(7), [&](auto f) { each_operation_field(operation, f); });
    good(operation.size <= 1u << 20, "size");
    schedule_.operations.push_back(operation);
  }

  // operator KIND name=value ...; or `operator found`, which makes it a run of whole replicas
  void read_step(std::span<const std::string_view> parts) {
    schedule_.whole_replicas = true;
    if (parts.size() == 2 && parts[1] == "found") return;
    PlannedStep step;
    if (parts.size() < 2 || !read_name(parts[1], step_names, step.kind))
      return reject("a step of the operator, such as 'operator grow'", parts.back());
    read_fields(parts.subspan(2), [&](auto f) {
      f("calm", step.calm);
      f("choice", step.choice);
    });
    schedule_.steps.push_back(step);
  }

  // Reads `value` into the field that `each` lists under this name. Returns false if there is no such field.
  bool read_named(std::string_view name, std::string_view value, std::string_view shown, auto each) {
    bool known = false;
    each([&](std::string_view listed, auto& into) {
      if (listed != name) return;
      known = true;
      good(read(value, into), shown);
    });
    return known;
  }

  void read_fields(std::span<const std::string_view> fields, auto each) {
    for (const std::string_view field : fields) {
      std::string_view value = field;
      const std::string_view name = take_item(value, '=');
      if (!read_named(name, value, field, each)) complain(fmt::format("unknown parameter '{}'", field));
    }
  }

  void read_whom(std::string_view text, NodeId& node, bool& leader) {
    leader = text.starts_with("leader|");
    if (text == "all") return;
    const std::size_t prefix = leader ? 7 : 4;
    const bool reads = (leader || text.starts_with("node")) && read(text.substr(prefix), node) && node != nobody;
    if (!reads) reject("'all', 'node3' or 'leader|3'", text);
  }

  void check_whole() {
    const std::size_t nodes = schedule_.world.nodes;
    const auto outside = [nodes](NodeId node) { return node.value() > nodes; };
    if (nodes < 1 || nodes > most_nodes) wrong_ = fmt::format("{} nodes: expected 1 to {}", nodes, most_nodes);
    if (schedule_.world.founders > nodes) wrong_ = fmt::format("more founders than the {} nodes", nodes);
    for (const PlannedFault& fault : schedule_.faults) {
      const bool hits_all =
          fault.kind == FaultKind::weather || fault.kind == FaultKind::split || fault.kind == FaultKind::crash_all;
      if (fault.node == nobody && !hits_all) wrong_ = "this fault needs a node: " + describe(fault);
      if (outside(fault.node) || outside(fault.other)) wrong_ = "no such node: " + describe(fault);
    }
    for (const PlannedOperation& operation : schedule_.operations) {
      if (outside(operation.node)) wrong_ = "no such node: " + describe(operation);
    }
    if (!std::ranges::is_sorted(schedule_.faults, {}, &PlannedFault::at) ||
        !std::ranges::is_sorted(schedule_.operations, {}, &PlannedOperation::at)) {
      wrong_ = "faults and operations must be ordered by time";
    }
    RaftOptions raft = schedule_.world.node.raft;
    raft.id = NodeId(1);
    if (auto valid = validate(raft); !valid) wrong_ = valid.error().message;
  }

  void complain(std::string text) {
    if (wrong_.empty()) wrong_ = std::move(text);
  }
  void good(bool reads, std::string_view what) {
    if (!reads) complain(fmt::format("invalid value '{}'", what));
  }
  void reject(std::string_view wanted, std::string_view found) {
    complain(fmt::format("expected {} at '{}'", wanted, found));
  }

  Schedule schedule_;
  std::size_t line_ = 0;
  std::string wrong_;
};

}  // namespace

std::string_view to_string(FaultKind kind) { return kind_names[static_cast<std::size_t>(kind)]; }

std::string_view to_string(StepKind kind) { return step_names[static_cast<std::size_t>(kind)]; }

std::string_view to_string(StoreKind kind) { return store_names[static_cast<std::size_t>(kind)]; }

std::string_view to_string(ThreadPlace place) { return thread_names[static_cast<std::size_t>(place)]; }

std::string describe(const PlannedStep& step) {
  return fmt::format("{}{} choice={}", to_string(step.kind), step.calm ? " calm=1" : "", step.choice);
}

std::string describe(const PlannedFault& fault) {
  std::string text = fmt::format("{} {} {} for {}", text_of(fault.at), to_string(fault.kind),
                                 whom(fault.node, fault.leader), text_of(fault.lasts));
  each_parameter(fault, [&](std::string_view name, const auto& value) {
    if (value != std::decay_t<decltype(value)>{}) text += fmt::format(" {}={}", name, text_of(value));
  });
  return text;
}

std::string describe(const PlannedOperation& operation) {
  std::string text = fmt::format("{} #{} {} {} {} k{}", operation.client, operation.number, text_of(operation.at),
                                 whom(operation.node, operation.leader),
                                 call_names[static_cast<std::size_t>(operation.call)], operation.key);
  each_operation_field(operation, [&](std::string_view name, const auto& value) {
    if (value != std::decay_t<decltype(value)>{}) text += fmt::format(" {}={}", name, text_of(value));
  });
  return text;
}

std::string to_text(const Schedule& schedule) {
  std::string text = fmt::format("{}\nseed {}\nprofile {}\n", first_line, schedule.seed, schedule.profile);
  each_setting(schedule,
               [&](std::string_view name, const auto& value) { text += fmt::format("{} {}\n", name, text_of(value)); });
  for (const PlannedFault& fault : schedule.faults)
    text += "fault " + describe(fault) + "\n";
  for (const PlannedOperation& operation : schedule.operations)
    text += "client " + describe(operation) + "\n";
  if (schedule.whole_replicas) text += "operator found\n";
  for (const PlannedStep& step : schedule.steps)
    text += "operator " + describe(step) + "\n";
  return text;
}

Result<Schedule> parse_schedule(std::string_view text) { return Parser().parse(text); }

std::string summary(const Schedule& schedule) {
  std::string text = fmt::format("seed {}, profile {}:", schedule.seed, schedule.profile);
  each_setting(schedule,
               [&](std::string_view name, const auto& value) { text += fmt::format(" {} {}", name, text_of(value)); });
  std::map<std::string_view, std::size_t> kinds;
  for (const PlannedFault& fault : schedule.faults)
    ++kinds[to_string(fault.kind)];
  text += fmt::format("; {} faults:", schedule.faults.size());
  for (const auto& [kind, count] : kinds)
    text += fmt::format(" {} {}", count, kind);
  if (schedule.whole_replicas) {
    text += "; operator: found";
    for (const PlannedStep& step : schedule.steps)
      text += fmt::format(" {}", to_string(step.kind));
    return text;
  }
  std::map<std::string_view, std::size_t> calls;
  std::uint32_t clients = 0;
  std::uint32_t keys = 0;
  for (const PlannedOperation& operation : schedule.operations) {
    ++calls[call_names[static_cast<std::size_t>(operation.call)]];
    clients = std::max(clients, operation.client);
    keys = std::max(keys, operation.key + 1);
  }
  text += fmt::format("; {} clients, {} keys:", clients, keys);
  for (const auto& [call, count] : calls)
    text += fmt::format(" {} {}", count, call);
  return text;
}

}  // namespace keel::sim
