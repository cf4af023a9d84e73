#include "server/ports/peer_routes.hpp"

#include <utility>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "server/admin/command_body.hpp"
#include "server/admin/configuration_text.hpp"
#include "server/ports/repeated_change.hpp"

namespace keel {
namespace {

AdminAnswer refusal_for_peer(const Error& error) {
  return refuse(error.code == ErrorCode::denied ? 403 : 409, error.message, error.code);
}

// The change that the request asks for, without the address that it claims.
Result<MemberChange> own_join_in(const AdminRequest& request, const Configuration& members) {
  CommandBody body(request.body, {"changes"});
  const std::string text = body.text("changes");
  KEEL_TRY(body.status());
  KEEL_ASSIGN(const auto changes, parse_member_changes(text));
  if (changes.size() != 1 || !changes.front().directory || !changes.front().address)
    return fail(ErrorCode::denied, "this change needs an admin port: name that of a member in `join_through`");
  const MemberChange& asked = changes.front();
  KEEL_TRY(check_own_place(members, asked.id, asked.address.value_or("")));
  return MemberChange{.id = asked.id, .directory = asked.directory};
}

}  // namespace

PeerRoutes::PeerRoutes(Parts parts)
    : parts_(parts), server_(parts_.network, [this](const AdminRequest& request, HttpServer::Answer answer) {
        handle(request, std::move(answer));
      }) {
  parts_.hub.serve_http([this](std::unique_ptr<net::Stream> stream) { server_.add(std::move(stream)); });
}

void PeerRoutes::handle(const AdminRequest& request, HttpServer::Answer answer) {
  if (const auto proved = parts_.hub.check_proof(request.proof, NodeId(request.number("from"))); !proved)
    return answer(refusal_for_peer({ErrorCode::denied, proved.error().message}));
  if (request.path() == "/members" && request.method == AdminRequest::Method::post)
    return take_join(request, std::move(answer));
  if (request.path() != "/join") return answer(refuse(404, "this is a port for peers, and no admin port"));
  if (request.number("start") != 0) return tell_standing(request, std::move(answer));
  const Raft& raft = node_.raft();
  answer({.body = Invitation{*raft.genesis(), *raft.configurations().current(), raft.leader(), true}.json()});
}

void PeerRoutes::tell_standing(const AdminRequest& request, HttpServer::Answer answer) {
  StartQuestion question = StartQuestion::in(request);
  question.wants_verdict = false;
  ClusterSeeker* const seeker = parts_.seeker;
  if (seeker != nullptr) seeker->heard(question, ClusterSeeker::AskedAt::peer_port);
  answer_start_question(node_, seeker != nullptr && seeker->agrees(), question,
                        [answer = std::move(answer)](const Result<Standing>& own) mutable {
                          answer(own ? AdminAnswer{.body = own->json()} : refusal_for_peer(own.error()));
                        });
}

// The change holds only for the members that were checked here, because this node may have missed a removal or a move.
void PeerRoutes::take_join(const AdminRequest& request, HttpServer::Answer answer) {
  const Configurations& known = node_.raft().configurations();
  const auto join = own_join_in(request, *known.current());
  if (!join) return answer(refusal_for_peer(join.error()));
  if (const auto proved = parts_.hub.check_proof(request.proof, join->id); !proved)
    return answer(refusal_for_peer(proved.error()));
  const Index expected(request.number("expected"));
  if (expected != known.changed_at())
    return answer(refusal_for_peer({ErrorCode::conflict, "the members have changed since they were read"}));
  if (server_.unanswered() > HttpServer::max_connections / 2)
    return answer(refusal_for_peer({ErrorCode::overloaded, "too many joins are waiting"}));
  auto checked = [this, join = *join, expected, answer = std::move(answer)](const Result<void>& is_there) mutable {
    is_there ? change(join, expected, std::move(answer)) : answer(refusal_for_peer(is_there.error()));
  };
  parts_.addresses.confirm(*known.current()->find(join->id), join->directory.value_or(Incarnation()),
                           std::move(checked));
}

void PeerRoutes::change(const MemberChange& join, Index expected, HttpServer::Answer answer) {
  parts_.guard.audit().change(fmt::format("node {} has no data, and asks to take its own place", join.id.value()));
  ChangeOptions options;
  options.expected = expected;
  auto done = [answer = std::move(answer)](const Result<ChangeDone>& changed) mutable {
    answer(changed ? AdminAnswer{.body = "{}"} : refusal_for_peer(changed.error()));
  };
  const Executor& clock = parts_.network.executor();
  if (parts_.groups == nullptr) return change_unless_in_force(parts_.group, clock, {join}, options, std::move(done));
  change_hosts(*parts_.groups, parts_.group, clock, {join}, options, std::move(done));
}

}  // namespace keel
