#include "keel/sim/messages.hpp"

#include <algorithm>
#include <optional>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/wire/message_fields.hpp"

namespace keel::sim {
namespace {

std::string text_of(NodeId node) { return std::to_string(node.value()); }
std::string text_of(LogPosition at) { return fmt::format("{}@{}", at.index.value(), at.term.value()); }

// Empty unless the message is a reply that accepts or refuses.
std::optional<bool> is_accepting(const PeerMessage& message) {
  const MessageBody* body = protocol_of(message) == nullptr ? nullptr : &protocol_of(message)->body;
  if (const auto* vote = std::get_if<VoteReply>(body)) return vote->granted;
  if (const auto* read = std::get_if<ReadIndexReply>(body)) return read->confirmed;
  if (const auto* append = std::get_if<AppendReply>(body)) return append->accepted;
  return std::nullopt;
}

}  // namespace

const Message* protocol_of(const PeerMessage& message) { return std::get_if<Message>(&message.body); }

std::string_view name_of(const PeerMessage& message) { return wire::type_name(message); }

std::string short_form(const PeerMessage& message) {
  if (const Message* inner = protocol_of(message)) return keel::short_form(*inner);
  const std::string way = text_of(message.from) + "→" + text_of(message.to);
  if (std::holds_alternative<Introduction>(message.body))
    return fmt::format("Introduction {} start {}, knows start {}", way, message.sender.run.count,
                       message.sender.peer_run.count);
  if (const auto* offer = std::get_if<SnapshotOffer>(&message.body))
    return fmt::format("Snapshot {} up to {}, {} bytes", way, text_of(offer->id.position), offer->bytes);
  if (const auto* wanted = std::get_if<SnapshotRequest>(&message.body))
    return fmt::format("SnapshotPart? {} up to {} from byte {}", way, text_of(wanted->id.position), wanted->offset);
  if (const auto* part = std::get_if<SnapshotPart>(&message.body))
    return fmt::format("SnapshotPart! {} up to {} {}", way, text_of(part->id.position),
                       part->gone ? "gone" : fmt::format("from byte {}, {} bytes", part->offset, part->bytes.size()));
  if (const auto* report = std::get_if<MachineReport>(&message.body))
    return fmt::format("Machine {} version {}, check {}", way, report->facts.version,
                       report->facts.check.index.value());
  const auto tagged = [&](std::string_view name, std::uint64_t tag, std::string_view details) {
    return fmt::format("{} {} tag {} {}", name, way, tag, details);
  };
  if (const auto* request = std::get_if<ForwardRequest>(&message.body))
    return tagged("Forward?", request->tag, fmt::format("{} bytes", request->command.size()));
  if (const auto* request = std::get_if<ChangeRequest>(&message.body))
    return tagged("Change?", request->tag, request->changes.empty() ? "leadership" : "members");
  if (const auto* done = std::get_if<ChangeReply>(&message.body)) {
    if (done->members == Index()) return tagged("Change!", done->tag, to_string(done->refusal));
    return tagged("Change!", done->tag, fmt::format("at {}", done->members.value()));
  }
  if (const auto* wanted = std::get_if<DataRequest>(&message.body))
    return tagged("Data?", wanted->tag, fmt::format("from byte {}", wanted->offset));
  if (const auto* part = std::get_if<DataPart>(&message.body))
    return tagged("Data!", part->tag, part->gone ? "gone" : fmt::format("{} bytes", part->bytes.size()));
  const auto& reply = std::get<ForwardReply>(message.body);
  if (reply.position.index == Index(0)) return tagged("Forward!", reply.tag, to_string(reply.refusal));
  return tagged("Forward!", reply.tag, "at " + text_of(reply.position));
}

Messages Messages::any() {
  return {[](const PeerMessage&) { return true; }, "any message"};
}

Messages Messages::and_also(Test test, const std::string& text) const {
  return {[mine = test_, test = std::move(test)](const PeerMessage& message) mutable {
            return mine(message) && test(message);
          },
          text_ + " " + text};
}

Messages Messages::from(NodeArg node) const {
  return and_also([id = node.id](const PeerMessage& m) { return m.from == id; }, "from " + text_of(node.id));
}

Messages Messages::to(NodeArg node) const {
  return and_also([id = node.id](const PeerMessage& m) { return m.to == id; }, "to " + text_of(node.id));
}

Messages Messages::between(NodeArg a, NodeArg b) const {
  return and_also(
      [a = a.id, b = b.id](const PeerMessage& m) { return (m.from == a && m.to == b) || (m.from == b && m.to == a); },
      "between " + text_of(a.id) + " and " + text_of(b.id));
}

Messages Messages::involving(NodeArg node) const {
  return and_also([id = node.id](const PeerMessage& m) { return m.from == id || m.to == id; },
                  "from or to " + text_of(node.id));
}

Messages Messages::term_at_least(Term term) const {
  return where([term](const Message& m) { return m.term >= term; }, fmt::format("of term {} or later", term.value()));
}

Messages Messages::term(Term term) const {
  return where([term](const Message& m) { return m.term == term; }, fmt::format("of term {}", term.value()));
}

Messages Messages::pre_vote(bool yes) const {
  return and_also(
      [yes](const PeerMessage& m) {
        if (const auto* request = body_of<VoteRequest>(m)) return request->pre_vote == yes;
        const auto* reply = body_of<VoteReply>(m);
        return reply != nullptr && reply->pre_vote == yes;
      },
      yes ? "that is a pre-vote" : "that is no pre-vote");
}

Messages Messages::accepted() const {
  return and_also([](const PeerMessage& m) { return is_accepting(m).value_or(false); }, "that accept");
}

Messages Messages::refused() const {
  return and_also([](const PeerMessage& m) { return !is_accepting(m).value_or(true); }, "that refuse");
}

Messages Messages::with_entries(std::size_t at_least) const {
  return where([at_least](const AppendRequest& request) { return request.entries.size() >= at_least; },
               at_least == 1 ? "with entries" : fmt::format("with {} entries or more", at_least));
}

Messages Messages::after_entry(Index entry) const {
  return where([entry](const AppendRequest& request) { return request.previous.index == entry; },
               fmt::format("after entry {}", entry.value()));
}

Messages Messages::containing(std::string_view bytes) const {
  return and_also(
      [wanted = std::string(bytes)](const PeerMessage& m) {
        const auto has = [&](ByteView command) { return as_text(command).contains(wanted); };
        if (const auto* forward = body_of<ForwardRequest>(m)) return has(forward->command.bytes());
        const auto* request = body_of<AppendRequest>(m);
        return request != nullptr &&
               std::ranges::any_of(request->entries, [&](const Entry& entry) { return has(entry.payload.bytes()); });
      },
      "containing '" + std::string(bytes) + "'");
}

Messages Messages::with(Index entry) const {
  return and_also(
      [entry](const PeerMessage& m) {
        if (const auto* request = body_of<AppendRequest>(m))
          return std::ranges::count(request->entries, entry, &Entry::index) > 0;
        const auto* reply = body_of<AppendReply>(m);
        return reply != nullptr && reply->accepted && reply->index >= entry;
      },
      "with entry " + std::to_string(entry.value()));
}

Messages Messages::commit(Index at_least) const {
  return and_also(
      [at_least](const PeerMessage& m) {
        if (const auto* request = body_of<AppendRequest>(m)) return request->commit >= at_least;
        const auto* beat = body_of<Heartbeat>(m);
        return beat != nullptr && beat->commit >= at_least;
      },
      "committing " + std::to_string(at_least.value()));
}

Messages Messages::first(std::uint64_t n) const {
  return {[mine = test_, n, seen = std::uint64_t{0}](const PeerMessage& m) mutable {
            if (seen == n || !mine(m)) return false;
            ++seen;
            return true;
          },
          "the first " + std::to_string(n) + " of: " + text_};
}

Messages Messages::after(std::uint64_t n) const {
  return {[mine = test_, n, seen = std::uint64_t{0}](const PeerMessage& m) mutable { return mine(m) && ++seen > n; },
          text_ + " after the first " + std::to_string(n)};
}

Messages Messages::nth(std::uint64_t n) const {
  return {[mine = test_, n, seen = std::uint64_t{0}](const PeerMessage& m) mutable { return mine(m) && ++seen == n; },
          "number " + std::to_string(n) + " of: " + text_};
}

Messages Messages::every(std::uint64_t n) const {
  return {
      [mine = test_, n, seen = std::uint64_t{0}](const PeerMessage& m) mutable { return mine(m) && ++seen % n == 0; },
      "each " + std::to_string(n) + "th of: " + text_};
}

Messages Messages::then(const Messages& next) const {
  return {[mine = test_, following = next.test_, seen = false](const PeerMessage& m) mutable {
            if (seen) return following(m);
            seen = mine(m);
            return false;
          },
          text_ + ", then " + next.text_};
}

Messages operator&&(const Messages& a, const Messages& b) { return a.and_also(b.test_, "and " + b.text_); }

Messages operator||(const Messages& a, const Messages& b) {
  return {[a = a.test_, b = b.test_](const PeerMessage& m) mutable {
            const bool first = a(m);  // calls both patterns, because both may count messages
            const bool second = b(m);
            return first || second;
          },
          "(" + a.text_ + " or " + b.text_ + ")"};
}

Messages operator!(const Messages& a) {
  return {[a = a.test_](const PeerMessage& m) mutable { return !a(m); }, "not (" + a.text_ + ")"};
}

}  // namespace keel::sim
