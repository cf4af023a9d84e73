#include "keel/sim/world.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/assert.hpp"
#include "sim/digest.hpp"
#include "sim/host.hpp"
#include "sim/machine/users_machine.hpp"

namespace keel::sim {
namespace {

Genesis genesis_of(const WorldOptions& options) {
  std::vector<Member> members;
  for (std::uint64_t id = 1; id <= (options.founders == 0 ? options.nodes : options.founders); ++id)
    members.push_back({.id = NodeId(id)});
  Genesis genesis = make_genesis("sim", std::move(members));
  if (options.lease > Duration()) genesis.configuration.settings.lease = options.lease;
  return genesis;
}

std::size_t place(NodeArg node) { return static_cast<std::size_t>(node.id.value()) - 1; }

}  // namespace

World::World(WorldOptions options)
    : options_(std::move(options)),
      genesis_(genesis_of(options_)),
      random_(options_.seed),
      network_(timeline_, options_.nodes, random_.fork(0x6e6574), genesis_.cluster_id(), options_.encode),
      checks_(options_.nodes) {
  inputs_.resize(options_.nodes);
  network_.set_links(options_.link);
  network_.set_grain(options_.grain);
  network_.watch(*this);
  if (options_.tail > 0) {
    tail_ = std::make_unique<TailTrace>(options_.tail);
    add_sink(*tail_);
  }
  for (std::uint64_t id = 1; id <= options_.nodes; ++id)
    hosts_.push_back(std::make_unique<Host>(*this, NodeId(id)));
  for (const NodeId id : all())
    restart(id);
  while (options_.bootstrapped && bootstrapping() && step()) {
  }
}

// True until the first entry is durable on every node and the nodes have met. If messages are lost, some nodes may meet
// later.
bool World::bootstrapping() {
  const bool patient = now() < SimTime(options_.node.raft.election_timeout / 2);
  if (patient && !network_.in_flight().empty()) return true;
  return std::ranges::any_of(hosts_, [&](const auto& host) {
    if (host->failed()) return false;
    return host->node()->raft().log().stable() == Index(0) ||
           (patient && host->node()->status().peers_met + 1 < genesis_.configuration.members.size());
  });
}

// Sinks and the owners of callbacks may already be destroyed.
World::~World() {
  sinks_.clear();
  for (auto& command : commands_)
    command.told = nullptr;
  for (auto& read : reads_)
    read.told = nullptr;
  for (const NodeId id : running())
    host(id).crash();
}

// Time.

bool World::step() {
  touched_ = nobody;
  has_input_ = false;
  if (!timeline_.step()) return false;
  if (timeline_.running() != 0) touched_ = NodeId(timeline_.running());
  if (touched_ != nobody && !has_input_) inputs_[place(touched_)] = {};
  mix_in(static_cast<std::uint64_t>(now().time_since_epoch().count()) ^ (touched_.value() << 56));
  check_step();
  check_breaks();
  return true;
}

// An event of the simulation itself may have affected any node, so all are checked.
void World::check_step() {
  const auto look_at = [this](Host& host) {
    if (wants_states_) trace_state(host);
    check(host);
  };
  if (touched_ != nobody) {
    look_at(host(touched_));
  } else {
    for (const auto& host : hosts_)
      look_at(*host);
  }
  if (checks_.violation()) fail(checks_.violation()->check, checks_.violation()->text);
}

// Only a node that has changed can violate a rule; it is compared with every other.
void World::check(Host& host) {
  if (!host.up() || host.failed()) return;
  const Raft& raft = host.node()->raft();
  if (!checks_.stepped(host.id(), raft)) return;
  for (const auto& other : hosts_) {
    if (other.get() != &host && other->up() && !other->failed()) checks_.compare(raft, other->node()->raft());
  }
}

void World::run_for(Duration time) {
  const SimTime end = now() + time;
  for (auto next = timeline_.next(); next && *next <= end; next = timeline_.next())
    step();
  timeline_.pass_until(end);
}

void World::run_now() { run_for(Duration(0)); }

bool World::holds_within(const Condition& condition, Duration budget) {
  const SimTime end = now() + budget;
  while (!condition.holds(*this)) {
    const auto next = timeline_.next();
    if (!next || *next > end) {
      timeline_.pass_until(end);
      return condition.holds(*this);
    }
    step();
  }
  return true;
}

void World::run_until(const Condition& condition, std::optional<Duration> budget) {
  const Duration limit = budget.value_or(20 * election_timeout());
  if (holds_within(condition, limit)) return;
  const std::string missing = condition.missing(*this);
  fail("timed out", fmt::format("not within {} ms: {}{}", limit / std::chrono::milliseconds(1), condition.text(),
                                missing == condition.text() ? "" : "\nstill false: " + missing));
}

void World::run_while(const Condition& condition, Duration time) {
  if (holds_within(!condition, time)) fail("condition ended", "no longer true: " + condition.text());
}

void World::settle() {
  const Condition answered("every command and read is answered", [](const World& world) {
    const auto over = [](const auto& record) { return record.answered || record.lost; };
    return std::ranges::all_of(world.commands_, over) && std::ranges::all_of(world.reads_, over);
  });
  run_until(all_caught_up() && answered, 30 * election_timeout());
}

// Nodes.

Host& World::host(NodeArg node) const {
  KEEL_ASSERT(place(node) < hosts_.size(), "the node id is not in 1..WorldOptions::nodes");
  return *hosts_[place(node)];
}

std::vector<Member> World::everyone() const {
  std::vector<Member> members;
  for (const NodeId id : all())
    members.push_back({.id = id});
  return members;
}

std::vector<NodeId> World::all() const {
  std::vector<NodeId> ids;
  for (std::uint64_t id = 1; id <= options_.nodes; ++id)
    ids.emplace_back(id);
  return ids;
}

std::vector<NodeId> World::running() const {
  std::vector<NodeId> ids = all();
  std::erase_if(ids, [this](NodeId id) { return !is_up(id); });
  return ids;
}

bool World::is_up(NodeArg node) const { return host(node).up(); }
void World::replace_disk(NodeArg node, SimMedia media) {
  if (is_up(node)) fail("script", fmt::format("node {} is up: stop it before replacing its disk", node.id.value()));
  host(node).replace_disk(std::move(media));
  checks_.disk_replaced(node.id);
}

void World::renew_disk(NodeArg node) {
  if (is_up(node)) fail("script", fmt::format("node {} is up: stop it before renewing its disk", node.id.value()));
  host(node).renew_disk();
  checks_.disk_renewed(node.id);
}

SimMedia World::swap_disk(NodeArg node, SimMedia media) {
  if (is_up(node)) fail("script", fmt::format("node {} is up: stop it before swapping its disk", node.id.value()));
  SimMedia before = disk(node).copy(random_.next());
  host(node).swap_disk(std::move(media));
  checks_.disk_swapped(node.id);
  return before;
}

void World::revert_disk(NodeArg node, SimMedia earlier) {
  if (is_up(node)) fail("script", fmt::format("node {} is up: stop it before reverting its disk", node.id.value()));
  host(node).replace_disk(std::move(earlier));
  checks_.disk_reverted(node.id);
}

bool World::is_paused(NodeArg node) const { return host(node).paused(); }

Node& World::node(NodeArg node) const {
  if (!is_up(node)) fail("script", fmt::format("node {} is down", node.id.value()));
  return *host(node).node();
}

StateMachine& World::machine(NodeArg node) const {
  (void)this->node(node);
  return without_sessions(host(node).machine().inner());
}

NodeOptions& World::options(NodeArg node) { return host(node).options(); }
SimMedia& World::disk(NodeArg node) { return host(node).media(); }
const Clock& World::clock(NodeArg node) const { return host(node).clock(); }

void World::set_clock_rate(NodeArg node, std::int64_t parts_per_million) {
  host(node).clock().set_rate(parts_per_million);
  host(node).clock_changed();
  trace_life(node.id, "clock", fmt::format("at {} ppm", parts_per_million));
}

void World::jump_clock(NodeArg node, Duration ahead) {
  host(node).clock().jump(ahead);
  host(node).clock_changed();
  trace_life(node.id, "clock", fmt::format("jumps {} ms", ahead / std::chrono::milliseconds(1)));
}

void World::crash(NodeArg node) {
  if (!is_up(node)) return;
  trace_life(node.id, "crash");
  ++tallies_.crashes;
  const NodeStatus status = this->node(node).status();
  if (status.snapshot_bytes_wanted > 0) ++tallies_.transfers_interrupted;
  if (status.restoring) ++tallies_.restores_interrupted;
  if (raft(node).role() == RoleName::leader) ++tallies_.leader_crashes;
  host(node).crash();
  if (wants_states_) trace_state(host(node));
}

Result<void> World::try_restart(NodeArg node) {
  if (is_up(node)) return {};
  trace_life(node.id, "start");
  auto started = host(node).start();
  if (!started) trace_life(node.id, "start_refused", started.error().message);
  if (wants_states_) trace_state(host(node));
  return started;
}

void World::restart(NodeArg node) {
  auto started = try_restart(node);
  if (!started) fail("restart", fmt::format("node {}: {}", node.id.value(), started.error().message));
  check_step();
}

void World::stop(NodeArg node) {
  if (!is_up(node)) return;
  trace_life(node.id, "stop");
  host(node).stop();
  if (wants_states_) trace_state(host(node));
}

void World::pause(NodeArg node) {
  trace_life(node.id, "pause");
  host(node).pause();
  if (wants_states_) trace_state(host(node));
}

void World::resume(NodeArg node) {
  trace_life(node.id, "resume");
  host(node).resume();
  if (wants_states_) trace_state(host(node));
}

// Pending commands and reads of a dead process are never answered: their outcome is unknown.
void World::process_gone(NodeId node) {
  checks_.stopped(node);
  std::vector<std::function<void()>> told;
  const auto lose = [&](auto& record) {
    if (record.node != node || record.answered || record.lost) return;
    record.lost = true;
    if (record.told) told.push_back(std::exchange(record.told, nullptr));
  };
  std::ranges::for_each(commands_, lose);
  std::ranges::for_each(reads_, lose);
  for (const auto& tell : told)
    tell();
}

// Tracing and events.

void World::mix_in(std::uint64_t value) { digest_ = mix(digest_, value); }

void World::trace(TraceEvent event) {
  event.at = now();
  for (TraceSink* sink : sinks_)
    sink->on_trace(event);
}

void World::add_sink(TraceSink& sink) {
  sinks_.push_back(&sink);
  if (!sink.wants_states()) return;
  wants_states_ = true;
  states_.resize(size());
  for (const auto& host : hosts_) {
    const NodeView state = states_[place(host->id())] = state_of(*host);
    sink.on_trace({.at = now(), .kind = TraceKind::state, .node = host->id(), .state = &state});
  }
  for (const NodeId from : all()) {
    for (const NodeId to : all()) {
      if (!network_.is_cut(from, to)) continue;
      sink.on_trace({.at = now(), .kind = TraceKind::fault, .node = from, .other = to, .name = "cut"});
    }
  }
}

void World::note(TraceKind kind, NodeId node, std::string_view text, std::string_view name) {
  mix_in(digest_of(name) ^ digest_of(text) ^ node.value());
  if (tracing()) trace({.at = {}, .kind = kind, .node = node, .name = name, .text = text});
}

void World::trace_life(NodeId node, std::string_view name, std::string_view text) {
  note(TraceKind::life, node, text, name);
}

// Client events are not mixed into the digest, because the outcomes of commands and reads already are.
void World::trace_client(NodeId node, std::uint64_t id, std::string_view name, std::string_view text) {
  trace({.at = {}, .kind = TraceKind::client, .node = node, .number = id, .name = name, .text = text});
}

NodeView World::state_of(const Host& host) const {
  NodeView state;
  state.id = host.id();
  state.up = host.up();
  state.paused = host.paused();
  state.failed = host.failed();
  if (!host.up() || host.failed()) return state;
  const RaftStatus status = raft(host.id()).status();
  state.role = status.role;
  state.pre_vote = status.pre_vote;
  state.ready = status.ready;
  state.term = status.term;
  state.vote = status.vote;
  state.leader = status.leader;
  state.commit = status.commit;
  state.last = status.last;
  state.stable = status.stable;
  state.applied = status.applied;
  return state;
}

void World::trace_state(Host& host) {
  const NodeView state = state_of(host);
  NodeView& told = states_[place(host.id())];
  if (same_view(state, told)) return;
  told = state;
  for (TraceSink* sink : sinks_) {
    if (sink->wants_states())
      sink->on_trace({.at = now(), .kind = TraceKind::state, .node = state.id, .state = &state});
  }
}

void World::on_event(NodeId node, const Event& event, const Raft* raft) {
  if (Host::is_rare(event)) mix_in(event.what.index() ^ (node.value() << 8));
  if (tracing()) trace({.at = {}, .kind = TraceKind::event, .node = node, .event = &event});
  checks_.happened(node, event.what, raft);
  if (Host::is_rare(event)) count(event.what);
  const auto* protocol = std::get_if<RaftEvent>(&event.what);
  if (protocol == nullptr) return;
  if (const auto* role = std::get_if<RoleChanged>(protocol); role && role->role == RoleName::leader) {
    leaderships_.push_back({timeline_.steps(), node, role->term});
  }
}

void World::on_opened(NodeId node, const Recovered& found) {
  trace_life(node, "finds",
             fmt::format("term {} vote {}, entries {}..{}", found.hard_state.term.value(),
                         found.hard_state.vote.value(), found.base.position.index.next().value(), found.last.value()));
  checks_.opened(node, found);
}

void World::on_write(NodeId node, const WriteBatch& batch) {
  checks_.writes(node, batch);
  if (batch.compact_to) ++tallies_.logs_compacted;
  if (!tracing()) return;
  std::string text;
  if (batch.hard_state) {
    text += fmt::format("term {} vote {} ", batch.hard_state->term.value(), batch.hard_state->vote.value());
  }
  if (batch.reset_to) text += fmt::format("start again after {} ", batch.reset_to->position.index.value());
  if (batch.truncate_from) text += fmt::format("cut from {} ", batch.truncate_from->value());
  if (batch.compact_to) text += fmt::format("compact to {} ", batch.compact_to->position.index.value());
  if (!batch.entries.empty()) {
    text += fmt::format("entries {}..{}", batch.entries.front().index.value(), batch.entries.back().index.value());
  }
  trace({.at = {}, .kind = TraceKind::writes, .node = node, .text = text});
}

void World::on_durable(NodeId node) {
  checks_.wrote(node);
  gather(node, &Inputs::write);
  if (tracing()) trace({.at = {}, .kind = TraceKind::durable, .node = node});
}

void World::on_applied(NodeId node, const Command& command, std::string_view reply) {
  checks_.applied(node, command, reply);
  mix_in(command.index.value() ^ digest_of(reply));
  if (tracing()) {
    trace({.at = {}, .kind = TraceKind::applied, .node = node, .number = command.index.value(), .text = reply});
  }
  const std::uint64_t number = mark_of(command.bytes);
  if (number == 0 || number > commands_.size()) return;
  CommandRecord& record = commands_[number - 1];
  if (record.applied_at != Index(0) && record.applied_at != command.index) {
    checks_.violate("applied once", fmt::format("command #{} is applied twice, at index {} and at index {}", number,
                                                record.applied_at.value(), command.index.value()));
  }
  record.applied_at = command.index;
  if (record.answered && record.error && outcome_of(record.error->code) != Outcome::unknown) {
    checks_.violate("outcomes", fmt::format("command #{} was reported as {}, but is applied at index {}", number,
                                            to_string(outcome_of(record.error->code)), command.index.value()));
  }
}

// Counts the turns that handle both a message and a completed write. Inputs of the same moment arrive before the turn
// that the first of them has posted.
void World::gather(NodeId node, bool Inputs::* input) {
  has_input_ = true;
  Inputs& inputs = inputs_[place(node)];
  const bool both = inputs.message && inputs.write;
  inputs.*input = true;
  if (!both && inputs.message && inputs.write) ++tallies_.gathered;
}

void World::on_sent(const PeerMessage& message, MessageId id) {
  look_for(Moment::sent, message);
  checks_.sent(message);
  if (tracing()) trace({.at = {}, .kind = TraceKind::sent, .node = message.from, .message = &message, .id = id});
}

void World::on_delivered(const PeerMessage& message, MessageId id) {
  look_for(Moment::delivered, message);
  touch(message.to);
  gather(message.to, &Inputs::message);
  ++tallies_.peer_messages[message.body.index()];
  if (const Message* inner = protocol_of(message)) ++tallies_.messages[inner->body.index()];
  mix_in(message.body.index() ^ (message.from.value() << 8) ^ (message.to.value() << 16));
  if (tracing()) trace({.at = {}, .kind = TraceKind::delivered, .node = message.to, .message = &message, .id = id});
}

void World::on_lost(const PeerMessage& message, MessageId id, Loss why) {
  look_for(Moment::lost, message);
  if (why == Loss::refused) checks_.violate("codec", "the receiver could not decode a message: " + short_form(message));
  if (!tracing()) return;
  trace({.at = {}, .kind = TraceKind::lost, .node = message.to, .message = &message, .id = id, .text = to_string(why)});
}

void World::on_held(const PeerMessage& message, MessageId id) {
  look_for(Moment::held, message);
  if (tracing()) trace({.at = {}, .kind = TraceKind::held, .node = message.to, .message = &message, .id = id});
}

void World::on_cut(NodeId from, NodeId to, bool cut) {
  if (!tracing()) return;
  trace({.at = {}, .kind = TraceKind::fault, .node = from, .other = to, .name = cut ? "cut" : "mended"});
}

const std::vector<Event>& World::events(NodeArg node) const { return host(node).events; }

void World::forget_events() {
  for (const auto& host : hosts_)
    host->events.clear();
}

std::string World::describe() const {
  std::string text =
      fmt::format("at {:.6f} s, {} entries committed:", std::chrono::duration<double>(now().time_since_epoch()).count(),
                  checks_.committed().value());
  for (const NodeId id : all()) {
    text += fmt::format("\n  node {}: ", id.value());
    if (!is_up(id)) {
      text += "down";
      continue;
    }
    const RaftStatus status = raft(id).status();
    text +=
        fmt::format("{}{}{} term {} vote {} leader {} log {}..{} stable {} commit {} applied {}",
                    host(id).failed() ? "failed, " : "", host(id).paused() ? "paused, " : "", to_string(status.role),
                    status.term.value(), status.vote.value(), status.leader.value(), status.first.value(),
                    status.last.value(), status.stable.value(), status.commit.value(), status.applied.value());
    const Configurations& members = raft(id).configurations();
    if (options_.founders != 0)
      text += fmt::format(", members {} since {}", short_form(*members.current()), members.current_index().value());
  }
  return text;
}

void World::fail(std::string_view check, const std::string& text) const {
  std::string whole = text + "\n" + describe();
  if (tail_ != nullptr && !tail_->lines().empty()) {
    whole += "\nlast events:";
    for (const std::string& line : tail_->lines())
      whole += "\n  " + line;
  }
  throw Failed(std::string(check), whole);
}

}  // namespace keel::sim
