// The names of messages and of their fields, for the printed forms.
#pragma once

#include <concepts>
#include <string_view>
#include <variant>

#include "keel/wire/envelope.hpp"
#include "keel/wire/peer_message.hpp"

namespace keel::wire {

[[nodiscard]] std::string_view type_name(const PeerMessage& message);

// Each `name_fields` calls `out(name, value)` for every field of a struct.

void name_fields(auto& out, const LogPosition& position) {
  out("term", position.term);
  out("index", position.index);
}
void name_fields(auto& out, const Envelope& envelope) {
  out("wall_time", envelope.wall_time);
  out("session", envelope.session);
  out("sequence", envelope.sequence);
  out("origin", envelope.origin);
  out("origin_tag", envelope.origin_tag);
}
void name_fields(auto& out, const Entry& entry) {
  out("index", entry.index);
  out("term", entry.term);
  out("kind", entry.kind);
  out("envelope", envelope_of(entry.payload));
  out("payload", entry.payload);
}
void name_fields(auto& out, const Run& run) {
  out("count", run.count);
  out("drawn", run.drawn);
}
void name_fields(auto& out, const Sender& sender) {
  out("cluster", sender.cluster);
  out("incarnation", sender.incarnation);
  out("run", sender.run);
  out("peer", sender.peer);
  out("peer_run", sender.peer_run);
  out("added", sender.added);
  out("newest_format", sender.newest_format);
  out("founding", sender.founding);
}
void name_fields(auto& out, const SnapshotId& id) {
  out("position", id.position);
  out("checksum", id.checksum);
}
void name_fields(auto& out, const MachineReport::Digest& digest) {
  out("index", digest.index);
  out("method", digest.method);
  out("value", digest.value);
}
void name_fields(auto& out, const MachineReport::Facts& facts) {
  out("version", facts.version);
  out("is_applying", facts.is_applying);
  out("check", facts.check);
  out("snapshot", facts.snapshot);
  out("restored_at", facts.restored_at);
  out("wants_check_after", facts.wants_check_after);
  out("differs_at", facts.differs_at);
  out("held_at", facts.held_at);
}

void name_fields(auto& out, const VoteRequest& body) {
  out("pre_vote", body.pre_vote);
  out("for_transfer", body.for_transfer);
  out("last", body.last);
}
void name_fields(auto& out, const VoteReply& body) {
  out("pre_vote", body.pre_vote);
  out("granted", body.granted);
  out("refusal", body.refusal);
  out("voted_for", body.voted_for);
  out("clock", body.clock);
  out("removed_at", body.removed_at);
}
void name_fields(auto& out, const AppendRequest& body) {
  out("previous", body.previous);
  out("commit", body.commit);
  out("entries", body.entries);
}
void name_fields(auto& out, const AppendReply& body) {
  out("accepted", body.accepted);
  out("lost", body.lost);
  out("index", body.index);
  out("hint", body.hint);
}
void name_fields(auto& out, const Heartbeat& body) {
  out("commit", body.commit);
  out("round", body.round);
  out("promise", body.promise);
  out("match", body.match);
}
void name_fields(auto& out, const HeartbeatReply& body) {
  out("round", body.round);
  out("promise", body.promise);
  out("clock", body.clock);
  out("fitness", body.fitness);
}
void name_fields(auto& out, const TimeoutNow& body) { out("last", body.last); }
void name_fields(auto& out, const ReadIndexRequest& body) { out("context", body.context); }
void name_fields(auto& out, const ReadIndexReply& body) {
  out("context", body.context);
  out("confirmed", body.confirmed);
  out("index", body.index);
}

void name_fields(auto& out, const ForwardRequest& body) {
  out("tag", body.tag);
  out("session", body.session);
  out("sequence", body.sequence);
  out("expected_term", body.expected_term);
  out("command", body.command);
  out("kind", body.kind);
}
void name_fields(auto& out, const ForwardReply& body) {
  out("tag", body.tag);
  out("position", body.position);
  out("refusal", body.refusal);
  out("leader", body.leader);
}
void name_fields(auto& out, const Introduction& body) {
  out("wants_answer", body.wants_answer);
  out("confirmed", body.confirmed);
}
void name_fields(auto& out, const SnapshotOffer& body) {
  out("id", body.id);
  out("bytes", body.bytes);
  out("time", body.time);
  out("genesis_bytes", body.genesis_bytes);
  out("members", body.members);
}
void name_fields(auto& out, const SnapshotRequest& body) {
  out("id", body.id);
  out("offset", body.offset);
  out("max_bytes", body.max_bytes);
}
void name_fields(auto& out, const SnapshotPart& body) {
  out("id", body.id);
  out("offset", body.offset);
  out("gone", body.gone);
  out("bytes", body.bytes);
}
void name_fields(auto& out, const ChangeRequest& body) {
  out("tag", body.tag);
  out("term", body.term);
  out("expected", body.expected);
  out("timeout", body.timeout);
  out("successor", body.successor);
  out("changes", body.changes);
}
void name_fields(auto& out, const ChangeReply& body) {
  out("tag", body.tag);
  out("members", body.members);
  out("refusal", body.refusal);
  out("leader", body.leader);
  out("why", body.why);
}
void name_fields(auto& out, const DataRequest& body) {
  out("tag", body.tag);
  out("offset", body.offset);
  out("max_bytes", body.max_bytes);
  out("name", body.name);
}
void name_fields(auto& out, const DataPart& body) {
  out("tag", body.tag);
  out("size", body.size);
  out("gone", body.gone);
  out("bytes", body.bytes);
}
void name_fields(auto& out, const MachineReport& body) {
  out("number", body.number);
  out("confirmed", body.confirmed);
  out("wants_answer", body.wants_answer);
  out("facts", body.facts);
}

void name_fields(auto& out, const Message& message) {
  out("group", message.group);
  out("from", message.from);
  out("to", message.to);
  out("term", message.term);
  std::visit([&out](const auto& body) { out("body", body); }, message.body);
}
// As on the wire, a message of Raft does not repeat the group and the nodes.
void name_fields(auto& out, const PeerMessage& message) {
  out("group", message.group);
  out("from", message.from);
  out("to", message.to);
  std::visit(
      [&out]<class Body>(const Body& body) {
        if constexpr (std::same_as<Body, Message>) {
          out("term", body.term);
          std::visit([&out](const auto& inner) { out("body", inner); }, body.body);
        } else {
          out("body", body);
        }
      },
      message.body);
  out("sender", message.sender);
}

}  // namespace keel::wire
