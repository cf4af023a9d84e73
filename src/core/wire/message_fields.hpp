// The fields of messages, for the codec and for the printed forms. Their order here is their order on the wire.
#pragma once

#include <concepts>
#include <string_view>
#include <variant>

#include "core/wire/fields.hpp"
#include "keel/wire/envelope.hpp"
#include "keel/wire/peer_message.hpp"

namespace keel::wire {

[[nodiscard]] std::string_view type_name(const PeerMessage& message);

// Each `name_fields` calls `out(name, value)` for every field of a struct.

void name_fields(auto& out, Of<LogPosition> auto& position) {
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
void name_fields(auto& out, Of<Run> auto& run) {
  out("count", run.count);
  out("drawn", run.drawn);
}
void name_fields(auto& out, Of<Sender> auto& sender) {
  out("cluster", sender.cluster);
  out("incarnation", sender.incarnation);
  out("run", sender.run);
  out("peer", sender.peer);
  out("peer_run", sender.peer_run);
  out("added", sender.added);
  out("newest_format", sender.newest_format);  // the codec sends this one earlier
  out("founding", sender.founding);
}
void name_fields(auto& out, Of<SnapshotId> auto& id) {
  out("position", id.position);
  out("checksum", id.checksum);
}
void name_fields(auto& out, Of<MachineReport::Digest> auto& digest) {
  out("index", digest.index);
  out("method", digest.method);
  out("value", digest.value);
}
void name_fields(auto& out, Of<MachineReport::Facts> auto& facts) {
  out("version", facts.version);
  out("is_applying", facts.is_applying);
  out("check", facts.check);
  out("snapshot", facts.snapshot);
  out("restored_at", facts.restored_at);
  out("wants_check_after", facts.wants_check_after);
  out("differs_at", facts.differs_at);
  out("held_at", facts.held_at);
  if (facts.schema != 0) out("schema", facts.schema);  // the decoder knows it from the type of the message
}

void name_fields(auto& out, Of<VoteRequest> auto& body) {
  out("pre_vote", body.pre_vote);
  out("for_transfer", body.for_transfer);
  out("last", body.last);
}
void name_fields(auto& out, Of<VoteReply> auto& body) {
  out("pre_vote", body.pre_vote);
  out("granted", body.granted);
  out("refusal", body.refusal);
  out("voted_for", body.voted_for);
  out("clock", body.clock);
  out("removed_at", body.removed_at);
}
void name_fields(auto& out, Of<AppendRequest> auto& body) {
  out("previous", body.previous);
  out("commit", body.commit);
  out("entries", body.entries);
}
void name_fields(auto& out, Of<AppendReply> auto& body) {
  out("accepted", body.accepted);
  out("lost", body.lost);
  out("index", body.index);
  out("hint", body.hint);
}
void name_fields(auto& out, Of<Heartbeat> auto& body) {
  out("commit", body.commit);
  out("round", body.round);
  out("promise", body.promise);
  out("match", body.match);
}
void name_fields(auto& out, Of<HeartbeatReply> auto& body) {
  out("round", body.round);
  out("promise", body.promise);
  out("clock", body.clock);
  out("fitness", body.fitness);
}
void name_fields(auto& out, Of<TimeoutNow> auto& body) { out("last", body.last); }
void name_fields(auto& out, Of<ReadIndexRequest> auto& body) { out("context", body.context); }
void name_fields(auto& out, Of<ReadIndexReply> auto& body) {
  out("context", body.context);
  out("confirmed", body.confirmed);
  out("index", body.index);
}

void name_fields(auto& out, Of<ForwardRequest> auto& body) {
  out("tag", body.tag);
  out("session", body.session);
  out("sequence", body.sequence);
  out("expected_term", body.expected_term);
  out("command", body.command);
  out("kind", body.kind);
}
void name_fields(auto& out, Of<ForwardReply> auto& body) {
  out("tag", body.tag);
  out("position", body.position);
  out("refusal", body.refusal);
  out("leader", body.leader);
}
void name_fields(auto& out, Of<Introduction> auto& body) {
  out("wants_answer", body.wants_answer);
  out("confirmed", body.confirmed);
}
void name_fields(auto& out, Of<SnapshotOffer> auto& body) {
  out("id", body.id);
  out("bytes", body.bytes);
  out("time", body.time);
  out("genesis_bytes", body.genesis_bytes);
  out("members", body.members);
}
void name_fields(auto& out, Of<SnapshotRequest> auto& body) {
  out("id", body.id);
  out("offset", body.offset);
  out("max_bytes", body.max_bytes);
}
void name_fields(auto& out, Of<SnapshotPart> auto& body) {
  out("id", body.id);
  out("offset", body.offset);
  out("gone", body.gone);
  out("bytes", body.bytes);
}
void name_fields(auto& out, Of<ChangeRequest> auto& body) {
  out("tag", body.tag);
  out("term", body.term);
  out("expected", body.expected);
  out("timeout", body.timeout);
  out("successor", body.successor);
  out("changes", body.changes);
}
void name_fields(auto& out, Of<ChangeReply> auto& body) {
  out("tag", body.tag);
  out("members", body.members);
  out("refusal", body.refusal);
  out("leader", body.leader);
  out("why", body.why);
}
void name_fields(auto& out, Of<DataRequest> auto& body) {
  out("tag", body.tag);
  out("offset", body.offset);
  out("max_bytes", body.max_bytes);
  out("name", body.name);
}
void name_fields(auto& out, Of<DataPart> auto& body) {
  out("tag", body.tag);
  out("size", body.size);
  out("gone", body.gone);
  out("bytes", body.bytes);
}
void name_fields(auto& out, Of<MachineReport> auto& body) {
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
