// The requests to the admin port that change something or reveal the state. admin_port.cpp admits and routes them.
#include <algorithm>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/base/json.hpp"
#include "node/node_internals.hpp"
#include "runtime/net/same_address.hpp"
#include "server/admin/backup_offer.hpp"
#include "server/admin/configuration_text.hpp"
#include "server/ports/admin_answers.hpp"
#include "server/ports/admin_port.hpp"
#include "server/ports/repeated_change.hpp"

namespace keel {
namespace {

constexpr Duration usual_verify_timeout = std::chrono::minutes(1);

// A digest is a string, because JSON readers round large numbers.
std::string json_of(const StateCheck& check) {
  std::vector<JsonObject> members;
  for (const MemberCheck& member : check.members) {
    JsonObject& json = members.emplace_back();
    json.add("id", member.id.value()).add("verdict", to_string(member.verdict));
    if (member.digest) json.add("digest", fmt::format("{}:{:016x}", member.digest->method, member.digest->value));
    json.add("stopped", member.is_stopped);
  }
  JsonObject json;
  return json.add("index", check.index.value()).add("outcome", to_string(check.outcome)).add("members", members).text();
}

std::string json_of(const ChangeDone& done, bool names_revoked) {
  JsonObject json;
  json.add("members_index", done.members_index.value()).add("changed", !done.was_in_force);
  std::vector<std::uint64_t> ids(done.absent.size());
  std::ranges::transform(done.absent, ids.begin(), [](NodeId id) { return id.value(); });
  if (names_revoked) json.add("revoked", ids);
  return json.text();
}

// The member whose place this join takes without changing its address; otherwise null.
const Member* replaced_in_place(const Configuration& members, const std::vector<MemberChange>& changes) {
  if (members.format_level < format_with_peer_questions) return nullptr;  // a node of 0.6 cannot say who it is
  if (changes.size() != 1 || !changes.front().directory) return nullptr;
  const MemberChange& join = changes.front();
  const Member* const member = members.find(join.id);
  const bool is_replaced = member != nullptr && member->directory != join.directory;
  return is_replaced && net::is_same_address(member->address, join.address.value_or(member->address)) ? member
                                                                                                      : nullptr;
}

}  // namespace

void Admin::change_groups(const AdminRequest& request, Answer answer) {
  if (parts_.groups == nullptr) return answer(answer_to(has_no_groups()));
  parts_.groups->change(request, [answer = std::move(answer)](const Result<void>& done) mutable {
    answer(done ? yes_or_no("") : answer_to(done.error()));
  });
}

void Admin::copy_groups(const AdminRequest& request, Answer answer) {
  if (parts_.groups == nullptr) return answer(answer_to(has_no_groups()));
  parts_.groups->copy(request, [answer = std::move(answer)](const Result<std::string>& json) mutable {
    answer(json ? AdminAnswer{.body = *json + "\n"} : answer_to(json.error()));
  });
}

// The body is {"to": 3}. Without "to", the best successor is chosen.
void Admin::transfer(const AdminRequest& request, Answer answer) {
  CommandBody body(request.body, {"to"});
  const NodeId to = body.node("to");
  if (!body.status()) return answer(answer_to(body.status().error()));
  node_.transfer_leadership(to, [&node = node_, to, answer = std::move(answer)](const Result<void>& done) mutable {
    // The leader refuses a transfer to itself as `invalid`.
    const bool leads_already =
        !done && done.error().code == ErrorCode::invalid && to != nobody && node.raft().leader() == to;
    if (!done && !leads_already) return answer(answer_to(done.error()));
    answer({.body = JsonObject().add("leader", node.raft().leader().value()).text() + "\n"});
  });
}

// {"changes": "4 voter 10.0.0.4:7101, 3 none", "settings": "election_timeout=2s", "expected": 41}
void Admin::members(const AdminRequest& request, Answer answer) {
  CommandBody body(request.body, {"changes", "settings", "expected"});
  const std::string text = body.text("changes");
  ChangeOptions options;
  if (const Index of_joiner(request.number("expected")); of_joiner != Index()) options.expected = of_joiner;
  if (body.has("expected")) options.expected = Index(body.number("expected"));
  const std::string settings = body.text("settings");
  if (!body.status()) return answer(answer_to(body.status().error()));
  Result<std::vector<MemberChange>> changes;
  if (body.has("changes") || !body.has("settings")) changes = parse_member_changes(text);
  if (!changes) return answer(answer_to(changes.error()));
  if (body.has("settings")) {
    const Configurations& known = node_.raft().configurations();
    auto changed = change_settings(known.current()->settings, settings);
    if (!changed) return answer(answer_to(changed.error()));
    options.cluster = *changed;
    if (changed->format_level && changed->settings == known.current()->settings) options.cluster.settings.reset();
    if (options.cluster.settings) options.expected = options.expected.value_or(known.changed_at());
  }
  const Member* const replaced = replaced_in_place(*node_.raft().configurations().current(), *changes);
  if (replaced == nullptr) return change_members(std::move(*changes), options, std::move(answer));
  const Incarnation directory = changes->front().directory.value_or(Incarnation());
  auto checked = [this, join = std::move(*changes), options,
                  answer = std::move(answer)](const Result<void>& is_there) mutable {
    if (!is_there) return answer(answer_to(is_there.error()));
    change_members(std::move(join), options, std::move(answer));
  };
  parts_.addresses.confirm(*replaced, directory, std::move(checked));
}

void Admin::change_members(std::vector<MemberChange> changes, const ChangeOptions& options, Answer answer) {
  auto then = [this, answer = std::move(answer)](const Result<ChangeDone>& done) mutable {
    if (!done) return answer(answer_to(done.error()));
    auto report = [this, made = *done, answer = std::move(answer)](const Result<bool>& revoked) mutable {
      if (!revoked) return answer(answer_to(revoked.error()));
      if (*revoked) made.members_index = node_.raft().configurations().changed_at();
      answer({.body = json_of(made, *revoked && parts_.guard.has_tls()) + "\n"});
    };
    access_routes_.revoke_left_behind(done->absent, std::move(report));
  };
  const Executor& clock = parts_.platform.executor();
  if (parts_.groups == nullptr)
    return change_unless_in_force(parts_.group, clock, std::move(changes), options, std::move(then));
  change_hosts(*parts_.groups, parts_.group, clock, std::move(changes), options, std::move(then));
}

GroupId Admin::group_in(CommandBody& body) const {
  const GroupId group(body.number("group"));
  if (body.has("group") && parts_.groups == nullptr) body.refuse(has_no_groups().message);
  return group;
}

// {"timeout_ms": 60000}
void Admin::verify(const AdminRequest& request, Answer answer) {
  CommandBody body(request.body, {"timeout_ms", "group"});
  const Duration timeout = body.timeout(usual_verify_timeout);
  const GroupId group = group_in(body);
  if (!body.status()) return answer(answer_to(body.status().error()));
  auto report = [answer = std::move(answer)](const Result<StateCheck>& check) mutable {
    answer(check ? AdminAnswer{.body = json_of(*check) + "\n"} : answer_to(check.error()));
  };
  body.has("group") ? parts_.groups->verify(group, timeout, std::move(report))
                    : node_.verify(timeout, std::move(report));
}

void Admin::accept_release(const AdminRequest& request, Answer answer) {
  const CommandBody body(request.body, {});
  if (!body.status()) return answer(answer_to(body.status().error()));
  const bool was_held =
      parts_.groups == nullptr ? NodeInternals::accept_release(node_) : parts_.groups->accept_release();
  answer_with_changed(std::move(answer))(was_held);
}

// {"local": false, "without_gate_data": false, "timeout_ms": 10000}
void Admin::backup(const AdminRequest& request, Answer answer) {
  CommandBody body = backup_body_of(request);
  const BackupOptions options{.local = body.flag("local"),
                              .without_gate_data = body.flag("without_gate_data"),
                              .timeout = body.timeout(BackupOptions().timeout),
                              .group = group_in(body).value(),
                              .whole_log = body.flag("whole_log"),
                              .last_index = body.number("last_index")};
  if (!body.status()) return answer(answer_to(body.status().error()));
  auto offer = [answer = std::move(answer)](const Result<BackupInfo>& saved) mutable {
    answer(saved ? AdminAnswer{.body = backup_offer_json(*saved) + "\n"} : answer_to(saved.error()));
  };
  body.has("group") ? parts_.groups->save_for_backup(options, std::move(offer))
                    : parts_.group.save_for_backup(options, std::move(offer));
}

// {"index": 7175, "offset": 0}. The client need not say that it has abandoned a backup.
void Admin::backup_part(const AdminRequest& request, Answer answer) {
  CommandBody body(request.body, {"index", "offset", "group"});
  const Index index(body.number("index"));
  const std::uint64_t offset = body.number("offset");
  if (!body.has("index")) body.refuse("'index' is required: POST /backup returns it");
  const GroupId group = group_in(body);
  if (!body.status()) return answer(answer_to(body.status().error()));
  auto send = [answer = std::move(answer)](const Result<std::vector<std::byte>>& bytes) mutable {
    if (!bytes) return answer(answer_to(bytes.error()));
    answer({.body = std::string(as_text(*bytes)), .type = "application/octet-stream"});
  };
  body.has("group") ? parts_.groups->read_backup(group, index, offset, std::move(send))
                    : parts_.group.read_backup(index, offset, std::move(send));
}

}  // namespace keel
