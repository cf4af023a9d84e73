#include "keel/sim/trace.hpp"

#include <tuple>

#include <fmt/format.h>

#include "core/base/json.hpp"
#include "core/wire/message_forms.hpp"
#include "sim/digest.hpp"

namespace keel::sim {
namespace {

std::string subject(const TraceEvent& event) {
  if (event.message != nullptr) return short_form(*event.message);
  if (event.event != nullptr) return keel::describe(*event.event);
  if (event.other != nobody) return fmt::format("{}→{}", event.node.value(), event.other.value());
  return event.number == 0 ? std::string() : fmt::format("#{}", event.number);
}

std::string state_text(const NodeView& state) {
  return fmt::format("{}{}{} term {} vote {} leader {} last {} stable {} commit {} applied {}", role_word(state),
                     state.ready ? ", ready" : "", state.paused ? ", paused" : "", state.term.value(),
                     state.vote.value(), state.leader.value(), state.last.value(), state.stable.value(),
                     state.commit.value(), state.applied.value());
}

void add_state(JsonObject& line, const NodeView& state) {
  line.add("role", role_word(state));
  if (!state.up) return;
  if (state.paused) line.add("paused", true);
  if (state.failed) return;
  if (state.ready) line.add("ready", true);
  line.add("term", state.term.value());
  if (state.vote != nobody) line.add("vote", state.vote.value());
  if (state.leader != nobody) line.add("leader", state.leader.value());
  line.add("last", state.last.value())
      .add("stable", state.stable.value())
      .add("commit", state.commit.value())
      .add("applied", state.applied.value());
}

void add_message(JsonObject& line, const TraceEvent& event) {
  const PeerMessage& message = *event.message;
  const Message* inner = protocol_of(message);
  line.add("id", event.id).add("type", name_of(message));
  line.add("from", message.from.value()).add("to", message.to.value());
  if (inner != nullptr) line.add("term", inner->term.value());
  line.add("message", short_form(message));
  if (event.kind == TraceKind::sent) line.add("whole", inner != nullptr ? long_form(*inner) : long_form(message));
}

void add_event(JsonObject& line, const keel::Event& event) {
  if (const auto* protocol = std::get_if<RaftEvent>(&event.what)) line.add("type", name_of(*protocol));
  line.add("event", keel::describe(event));
}

}  // namespace

std::string_view to_string(TraceKind kind) {
  switch (kind) {
    case TraceKind::sent: return "sent";
    case TraceKind::held: return "held";
    case TraceKind::delivered: return "delivered";
    case TraceKind::lost: return "lost";
    case TraceKind::event: return "event";
    case TraceKind::writes: return "writes";
    case TraceKind::durable: return "durable";
    case TraceKind::applied: return "applied";
    case TraceKind::life: return "life";
    case TraceKind::fault: return "fault";
    case TraceKind::client: return "client";
    case TraceKind::state: return "state";
  }
  return "event";
}

std::string_view role_word(const NodeView& state) {
  if (!state.up) return "down";
  if (state.failed) return "failed";
  if (state.role == RoleName::candidate && state.pre_vote) return "pre_candidate";
  return to_string(state.role);
}

bool same_view(const NodeView& a, const NodeView& b) {
  const auto shown = [](const NodeView& s) {
    return std::tuple(s.id, s.up, s.paused, s.failed, s.role, s.pre_vote, s.ready, s.term, s.vote, s.leader, s.commit,
                      s.last);
  };
  return shown(a) == shown(b);
}

std::string text_line(const TraceEvent& event) {
  const auto nanoseconds = event.at.time_since_epoch().count();
  const std::string node = event.node == nobody ? std::string("-") : std::to_string(event.node.value());
  std::string line = fmt::format("{:>4}.{:09} {:>2} {:<9} {}", nanoseconds / 1'000'000'000, nanoseconds % 1'000'000'000,
                                 node, to_string(event.kind), subject(event));
  const auto add = [&line](std::string_view part) {
    if (!part.empty()) line.append(line.back() == ' ' ? "" : " ").append(part);
  };
  add(event.name);
  if (event.state != nullptr) add(state_text(*event.state));
  add(event.text);
  return line;
}

std::string json_line(const TraceEvent& event) {
  JsonObject line;
  line.add("at", event.at.time_since_epoch().count());
  line.add("kind", to_string(event.kind)).add("node", event.node.value());
  if (event.message != nullptr) add_message(line, event);
  if (event.event != nullptr) add_event(line, *event.event);
  if (event.state != nullptr) add_state(line, *event.state);
  if (event.other != nobody) line.add("to", event.other.value());
  if (!event.name.empty()) line.add("type", event.name);
  if (event.number != 0) line.add("number", event.number);
  if (!event.text.empty()) line.add("text", event.text);
  return line.text();
}

std::string json_begin(std::string_view title, std::optional<std::chrono::nanoseconds> wall) {
  JsonObject line;
  line.add("kind", "begin").add("schema", 1).add("title", title);
  if (wall) line.add("wall", wall->count());
  return line.text();
}

std::string json_end(std::string_view failure) {
  JsonObject line;
  line.add("kind", "end");
  if (!failure.empty()) line.add("failure", failure);
  return line.text();
}

void TailTrace::on_trace(const TraceEvent& event) {
  lines_.push_back(text_line(event));
  digest_ = mix(digest_, digest_of(lines_.back()));
  if (lines_.size() > limit_) lines_.pop_front();
}

}  // namespace keel::sim
