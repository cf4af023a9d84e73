#include "node/members/change_forwarder.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/raft/access_list.hpp"
#include "core/raft/settings_bytes.hpp"
#include "core/wire/fields.hpp"

namespace keel {
namespace {

constexpr auto no_role = std::uint8_t{255};
constexpr auto join_follows =
    std::uint8_t{254};  // instead of the role, from format level 2 on: a directory, then the role
constexpr auto hold_follows = std::uint8_t{253};  // before both, from format level 5 on: a flag
constexpr std::uint8_t settings_follow = 1;
constexpr std::uint8_t access_follows = 2;  // from format level 2 on
constexpr std::size_t max_change_bytes = 8 + 2 + 1 + 8 + 1 + 2 * (1 + 4 + max_name_bytes + 1) + 2;

// A role, an address and data are each preceded by a flag that says whether they change.
void write(wire::Writer& out, const std::optional<std::string>& text) {
  out(text.has_value());
  if (text) out(*text);
}
std::optional<std::string> read_text(wire::Reader& in) {
  bool is_set = false;
  std::string text;
  in(is_set);
  if (is_set) in(text);
  return is_set ? std::optional(std::move(text)) : std::nullopt;
}

}  // namespace

// Texts that are too long for any configuration are truncated to one byte over the limit, so the leader still refuses
// them.
Payload encode(const RequestedChange& change) {
  std::vector<std::byte> bytes;
  ByteWriter head(bytes);
  head.put(change.cluster.format_level.value_or(0));
  head.put(static_cast<std::uint8_t>((change.cluster.settings ? settings_follow : 0) |
                                     (change.cluster.access ? access_follows : 0)));
  if (change.cluster.settings) keel::write(head, *change.cluster.settings);
  if (change.cluster.access) keel::write(head, *change.cluster.access);
  const std::size_t head_size = bytes.size();
  bytes.resize(head_size + change.members.size() * max_change_bytes);
  wire::Writer out(bytes.data() + head_size);
  for (const auto& [id, role, address, data, priority, directory, hold] :
       change.members) {  // all fields, so that none is forgotten
    const auto cut = [](const std::optional<std::string>& text) {
      return text ? std::optional(text->substr(0, max_name_bytes + 1)) : std::nullopt;
    };
    out(id);
    if (hold) out(hold_follows, *hold);
    if (directory) out(join_follows, *directory);
    out(role ? static_cast<std::uint8_t>(*role) : no_role);
    write(out, cut(address));
    write(out, cut(data));
    out(priority.has_value(), priority.value_or(0));
  }
  return Payload::copy_of(ByteView(bytes.data(), out.at()));
}

Result<RequestedChange> decode_requested_change(ByteView bytes) {
  RequestedChange change;
  ByteReader head(bytes);
  if (const auto level = head.take<std::uint32_t>(); level != 0) change.cluster.format_level = level;
  const auto follows = head.take<std::uint8_t>();
  head.require(follows <= (settings_follow | access_follows));
  if ((follows & settings_follow) != 0) change.cluster.settings = read_settings(head);
  if ((follows & access_follows) != 0) change.cluster.access = read_access(head);
  wire::Reader in(head.ok() ? bytes.last(head.left()) : ByteView());
  while (in.ok() && in.left() > 0 && change.members.size() <= max_members) {
    MemberChange member;
    std::uint8_t role = 0;
    in(member.id, role);
    if (role == hold_follows) in(member.hold.emplace(), role);
    if (role == join_follows) in(member.directory.emplace(), role);
    if (role != no_role) member.role = static_cast<MemberRole>(role);
    if (role != no_role && role > static_cast<std::uint8_t>(MemberRole::witness)) break;
    member.address = read_text(in);
    member.data = read_text(in);
    bool has_priority = false;
    std::uint8_t priority = 0;
    in(has_priority, priority);
    if (has_priority) member.priority = priority;
    change.members.push_back(std::move(member));
  }
  if (head.ok() && in.ok() && in.left() == 0) return change;
  return fail(ErrorCode::corrupt, "changes of members: truncated, too many, or a field is out of range");
}

// Whether a caller's change must go to another node. If no leader is known, the caller gets an error at once.
bool ChangeForwarder::can_forward() const {
  return node.runs() && raft.role() != RoleName::leader && raft.leader() != nobody && waiting_.size() < max_waiting;
}

void ChangeForwarder::forward(ChangeRequest request, Completion<Index> done) {
  const Instant now = node.now();
  request.tag = ++last_tag_;
  request.term = raft.term();
  request.timeout = std::clamp(request.timeout, Duration::zero(), longest_timeout);
  waiting_.push_back({.leader = raft.leader(),
                      .directory = metadata.directory_of(raft.leader()),
                      .request = request,
                      .done = std::move(done),
                      .deadline = now + request.timeout + 4 * patience_,  // the leader gives up first, and says why
                      .pause = patience_,
                      .repeat_at = now + patience_});
  messenger.send_next_turn(raft.leader(), std::move(request));
  node.wake();
}

void ChangeForwarder::handle_reply(NodeId from, Incarnation directory, const ChangeReply& reply) {
  const auto at = std::ranges::find_if(waiting_, [&](const Waiting& one) {
    return one.request.tag == reply.tag && one.leader == from && one.directory == directory;
  });
  if (at == waiting_.end()) return;
  Result<Index> result = reply.members;
  if (reply.members == Index())
    result = std::unexpected(Error{reply.refusal, std::string(as_text(reply.why.bytes())), reply.leader.value()});
  node.completions().add(std::move(at->done), std::move(result));
  waiting_.erase(at);
}

// A transfer ends when the new leader is heard.
void ChangeForwarder::follow_leader() {
  const NodeId leader = raft.leader();
  std::erase_if(waiting_, [&](Waiting& one) {
    const ChangeRequest& request = one.request;
    if (raft.term() > request.term && !std::exchange(one.is_term_over, true)) {
      one.deadline = std::min(one.deadline, node.now() + 4 * patience_);
    }
    const bool is_transfer = request.changes.empty();
    const bool is_other = leader != nobody && leader != one.leader;
    if (!is_transfer || !is_other || (request.successor != nobody && request.successor != leader)) return false;
    node.completions().add<Index>(std::move(one.done), Index());
    return true;
  });
}

void ChangeForwarder::run() {
  follow_leader();
  const Instant now = node.now();
  std::erase_if(waiting_, [&](Waiting& one) {
    if (now < one.deadline) return false;
    node.completions().add<Index>(
        std::move(one.done),
        fail(ErrorCode::timed_out,
             fmt::format("node {} was asked for this change as the leader and has not answered: the "
                         "change may have been made; look at the cluster again",
                         one.leader.value())));
    return true;
  });
  for (Waiting& one : waiting_) {
    if (now < one.repeat_at) continue;
    one.pause *= 2;
    one.repeat_at = now + one.pause;
    messenger.send_next_turn(one.leader, one.request);
  }
}

std::optional<Instant> ChangeForwarder::next_deadline() const {
  return earliest_in(waiting_, [](const Waiting& one) { return std::min(one.deadline, one.repeat_at); });
}

void ChangeForwarder::end_all(const Error& why) {
  for (Waiting& one : waiting_)
    node.completions().add<Index>(std::move(one.done), std::unexpected(why));
  waiting_.clear();
}

}  // namespace keel
