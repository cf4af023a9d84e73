#include "server/group/joiner.hpp"

#include <fmt/format.h>

#include "core/base/json.hpp"
#include "core/raft/holds.hpp"
#include "server/admin/admin_call.hpp"
#include "server/admin/configuration_text.hpp"
#include "server/admin/hex.hpp"
#include "server/group/invitation.hpp"
#include "server/group/standby_mark.hpp"
#include "stores/storage/catalogue_group.hpp"

namespace keel {
namespace {

constexpr Duration step_pause = std::chrono::milliseconds(500);
// The pause after a conflict with the change of another joining node.
constexpr Duration pause_after_other_change = std::chrono::milliseconds(20);
constexpr Duration progress_interval = std::chrono::seconds(10);
constexpr Duration longest_query = std::chrono::seconds(5);
constexpr Duration longest_change = std::chrono::minutes(3);  // the cluster waits for a leader, then for this node

// A member that has just died counts as running for two election timeouts, and for two more with each new leader.
constexpr int patience_with_taken_id = 6;  // election timeouts

constexpr Duration quick_change = std::chrono::seconds(5);
constexpr std::string_view waiting =
    "waiting: the cluster needs a leader and a majority of its nodes to change its members";

bool has_log(const Node& node) { return node.raft().log().last().index > Index(1); }

}  // namespace

Joiner::Joiner(std::vector<AdminTarget> ports, std::string address, Parts parts)
    : ports_(std::move(ports)),
      address_(std::move(address)),
      parts_(std::move(parts)),
      executor_(parts_.network.executor()),
      id_(parts_.node.raft().options().id) {}

void Joiner::start() {
  const NodeStatus status = parts_.node.status();
  const Member* self = status.members->find(id_);
  const bool is_learner = self != nullptr && self->role == MemberRole::learner;
  if (status.is_joining) {
    // A node that has a log was accepted before. It must not ask again, because that would undo a cancellation of the
    // join.
    is_added_ = has_log(parts_.node);
    return continue_soon();
  }
  is_added_ = true;
  if (is_learner && self->wanted_role != MemberRole::none) return continue_soon();
  if (parts_.node.raft().lacks_entries()) return;  // damage has cut its log back, so the members there may be old ones
  if (self == nullptr) {
    tell(
        "this node was removed from the cluster; to join again, start it with an empty directory, after 'keelctl "
        "admit'. A host that still has groups must keep its directory: add it with POST /members");
  }
  // A promotion would keep placement from choosing the catalogue's voters.
  const bool is_standby =
      is_learner && parts_.node.raft().options().group == catalogue_group && self->data == standby_mark;
  if (is_learner && !is_standby)
    tell(fmt::format("this node is a learner and has no vote: 'keelctl promote {}' gives it one", id_.value()));
}

void Joiner::stop() {
  timer_.cancel();
  call_.reset();
}

// The invitation may show an entry that was never committed, so its index alone does not decide.
const Configuration* Joiner::newer_members() const {
  if (!invited_) return nullptr;
  const Node& node = parts_.node;
  const bool is_newer = node.raft().configurations().current_index() < invited_->changed_at && node.status().is_joining;
  return is_newer ? &*invited_ : nullptr;
}

void Joiner::continue_soon() { continue_after(step_pause); }

// A node that answers may still be of no use, because it is cut off or was removed.
void Joiner::try_next_port() {
  ++port_;
  continue_soon();
}

void Joiner::continue_after(Duration pause) {
  timer_.after(pause, [this] { take_step(); });
}

void Joiner::take_step() {
  if (!runs()) return;
  const NodeStatus status = parts_.node.status();
  const Member* self = status.members->find(id_);
  // The answer to the request may have been lost. But a leader also records the directory of a first member that had
  // none, unasked, and keeps that member's address.
  if (self != nullptr && self->directory == status.directory && status.raft.commit >= status.members_index)
    is_added_ = self->added != Index() || self->address == address_;
  if (may_be_added_ && self == nullptr && has_log(parts_.node)) is_added_ = true;  // added, and perhaps removed since
  if (!is_added_) return request_invitation();
  if (status.is_joining) return follow_log();
  if (self == nullptr) return tell("this node was removed before it had joined; start it with an empty directory");
  if (self->wanted_role != MemberRole::none || status.members->joint) return continue_soon();
  tell(self->role == MemberRole::learner
           ? fmt::format("node {} has joined the cluster as a learner, without a vote", id_.value())
           : fmt::format("node {} has joined the cluster and has a vote", id_.value()));
}

void Joiner::request_invitation() {
  ask("/join?restrictions=1", {}, [this](const AdminReply& reply) {
    const auto invitation = Invitation::parse(reply.body);
    if (!invitation) return tell(invitation.error().message), try_next_port();
    if (invitation->genesis != *parts_.node.raft().genesis())
      return tell("cannot join yet: an admin port belongs to another cluster than this directory"), try_next_port();
    parts_.node.set_contacts(invitation->members.members);
    invited_ = invitation->has_restrictions ? std::optional(invitation->members) : std::nullopt;
    election_timeout_ = std::max(invitation->members.settings.election_timeout.value_or(Duration()),
                                 parts_.node.raft().options().election_timeout);
    if (invitation->leader == nobody) return tell(std::string(waiting)), try_next_port();
    if (is_held_out(invitation->members, id_)) return tell(why_held_out(id_)), try_next_port();
    const Index changed_at = invitation->members.changed_at;
    are_members_new_ = changed_at > std::exchange(members_index_, changed_at);
    request_join();
  });
}

// A node that is cut off may pass the request on much later, when this node has joined through another one and was
// removed again. So the request holds only for the members that the invitation has named. That is in the query, because
// a node's certificate allows no further field in the body.
void Joiner::request_join() {
  ask(fmt::format("/members?expected={}", members_index_.value()),
      fmt::format("{} {} directory={}", id_.value(), address_, directory_text(parts_.node.status().directory)),
      [this](const AdminReply&) {
        is_added_ = true;
        tell(fmt::format("node {} was added to the cluster and gets its data now", id_.value()));
        continue_soon();
      });
}

void Joiner::follow_log() {
  const NodeStatus status = parts_.node.status();
  const std::uint64_t wanted = status.snapshot_bytes_wanted;
  if (executor_.now() >= told_at_ + progress_interval) {
    tell(wanted > 0 ? fmt::format("got {} of {} MB of a snapshot", status.snapshot_bytes_received >> 20, wanted >> 20)
         : has_log(parts_.node)
             ? fmt::format("got the log up to entry {}", status.raft.last.value())
             : fmt::format("no data has arrived yet: can the other nodes reach this one at {}?", address_));
  }
  continue_soon();
}

// Whether asking again cannot help.
bool Joiner::is_final(const AdminReply& refusal) {
  if (!is_added_ && is_refused_with(refusal, ErrorCode::invalid)) return true;
  if (!is_refused_with(refusal, ErrorCode::exists)) return taken_since_.reset(), false;
  const Instant now = executor_.now();
  taken_since_ = taken_since_.value_or(now);
  return now >= *taken_since_ + patience_with_taken_id * election_timeout_;
}

// Sends a request to the current admin port. After most errors the join starts over with the next port.
void Joiner::ask(const std::string& target, std::optional<std::string> changes, Next next) {
  if (!runs()) return;
  if (ports_.empty()) return continue_soon();
  const AdminTarget& port = ports_[port_ % ports_.size()];
  std::optional<std::string> body;
  if (changes) body = JsonObject().add("changes", *changes).text();
  auto answered = [this, name = fmt::format("{}:{}", port.address.host, port.address.port),
                   is_change = changes.has_value(), next = std::move(next)](Result<AdminReply> reply) mutable {
    timer_.cancel();
    if (is_change) denial_ = reply && is_refused_with(*reply, ErrorCode::denied) ? refusal_in(*reply) : "";
    if (reply && reply->status == 200) return next(*reply);
    const bool is_conflict = reply && is_refused_with(*reply, ErrorCode::conflict);
    may_be_added_ = may_be_added_ || (is_change && !is_conflict);
    if (std::exchange(are_members_new_, false) && is_conflict) return continue_after(pause_after_other_change);
    if (reply && is_final(*reply)) {
      const ErrorCode code = taken_since_ ? ErrorCode::exists : ErrorCode::invalid;
      return parts_.node.give_up_joining({code, "cannot join the cluster: " + refusal_in(*reply)});
    }
    if (reply && taken_since_) {
      tell(fmt::format("waiting until the cluster finds that no other node with id {} runs", id_.value()));
      return try_next_port();
    }
    tell(fmt::format("cannot join yet: {}: {}; trying again{}", name,
                     reply ? refusal_in(*reply) : reply.error().message,
                     is_conflict ? ". If this lasts, that member lags: join through another one" : ""));
    try_next_port();
  };
  // The node that was asked waits for a leader, too.
  if (changes) timer_.after(quick_change, [this] { tell(std::string(waiting)); });
  call_.emplace(parts_.network, port, target, body, changes ? longest_change : longest_query, std::move(answered));
}

void Joiner::tell(std::string text) {
  if (text == told_) return;
  told_at_ = executor_.now();
  told_ = std::move(text);
  parts_.log(told_);
}

}  // namespace keel
