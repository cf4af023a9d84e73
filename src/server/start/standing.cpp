#include "server/start/standing.hpp"

#include <utility>

#include <fmt/format.h>

#include "core/base/json.hpp"
#include "core/base/try.hpp"
#include "core/base/units.hpp"
#include "core/base/words.hpp"
#include "node/identity/newcomer.hpp"
#include "node/node_internals.hpp"
#include "server/admin/command_body.hpp"

namespace keel {
namespace {

Standing standing_of(Node& node, bool agrees, const StartQuestion& question) {
  const Raft& raft = node.raft();
  const Newcomer& newcomer = NodeInternals::newcomer_of(node);
  const NodeStatus status = node.status();
  const std::uint64_t founding = NodeInternals::founding_of(node);
  const bool serves = founding != 0 && status.state == NodeState::running && !status.is_joining;
  return {.cluster = {*raft.genesis(), *raft.configurations().current(), serves ? raft.leader() : nobody},
          .id = raft.options().id,
          .directory = status.directory,
          .stage = newcomer.stage(),
          .agrees = agrees,
          .founding = founding,
          .founders = newcomer.expects(question.from, question.directory) ? newcomer.founders() : Founders()};
}

MemberVerdict verdict_on(NodeId id, const Raft& raft) {
  const Configurations& known = raft.configurations();
  if (const Member* const member = known.current()->find(id))
    return member->role == MemberRole::none ? MemberVerdict::unknown : MemberVerdict::member;
  return known.current_index() <= raft.commit() ? MemberVerdict::removed : MemberVerdict::unknown;
}

}  // namespace

StartQuestion StartQuestion::in(const AdminRequest& request) {
  return {.from = NodeId(request.number("from")),
          .directory = Incarnation(request.number("directory")),
          .wants_verdict = request.number("verdict") != 0,
          .blank_in = ClusterId(request.number("blank")),
          .port = std::string(request.parameter("admin")),
          .name = std::string(request.parameter("name"))};
}

std::string StartQuestion::target() const {
  return fmt::format("/join?start=1&from={}&directory={}&verdict={:d}&blank={}&admin={}&name={}", from.value(),
                     directory.value(), wants_verdict, blank_in.value(), port, name);
}

// Large numbers are strings, because JSON readers round them.
std::string Standing::json() const {
  std::string directories;
  for (const Incarnation each : founders)
    directories += fmt::format("{}{}", directories.empty() ? "" : ",", each.value());
  JsonObject object;
  object.add("invitation", cluster.json()).add("id", id.value()).add("directory", std::to_string(directory.value()));
  object.add("stage", std::to_underlying(stage)).add("agrees", agrees).add("founding", std::to_string(founding));
  return object.add("verdict", std::to_underlying(verdict)).add("founders", directories).text();
}

Result<Standing> Standing::parse(std::string_view json) {
  CommandBody body(json, {"invitation", "id", "directory", "stage", "agrees", "founding", "verdict", "founders"});
  KEEL_ASSIGN(auto invitation, Invitation::parse(body.text("invitation")));
  const std::uint64_t stage = body.number("stage");
  const std::uint64_t verdict = body.number("verdict");
  Standing standing{.cluster = std::move(invitation),
                    .id = NodeId(body.number("id")),
                    .directory = Incarnation(body.number("directory")),
                    .stage = static_cast<StartStage>(stage),
                    .agrees = body.flag("agrees"),
                    .founding = body.number("founding"),
                    .verdict = static_cast<MemberVerdict>(verdict)};
  const std::string directories = body.text("founders");
  for (std::string_view rest = directories; !rest.empty() && standing.founders.size() <= max_members;) {
    const auto number = units::parse_number(take_item(rest, ','));
    if (!number) body.refuse("invalid founders");
    standing.founders.emplace_back(number.value_or(0));
  }
  const bool has_all = standing.founders.size() == standing.cluster.genesis.configuration.members.size();
  if (!body.status() || stage > std::to_underlying(StartStage::member) ||
      verdict > std::to_underlying(MemberVerdict::removed) || (!directories.empty() && !has_all))
    return fail(ErrorCode::corrupt, "malformed reply");
  return standing;
}

// A node that lags, or a deposed leader, may not know a new member. So a verdict needs a linearizable read.
void answer_start_question(Node& node, bool agrees, const StartQuestion& question, Completion<Standing> done) {
  if (!question.wants_verdict || node.raft().leader() == nobody) return done(standing_of(node, agrees, question));
  node.read({.timeout = node.raft().options().election_timeout},
            [&node, question, done = std::move(done)](const Result<Index>& read) mutable {
              if (!read) return done(std::unexpected(read.error()));
              Standing standing = standing_of(node, false, question);
              if (standing.has_leader()) standing.verdict = verdict_on(question.from, node.raft());
              done(std::move(standing));
            });
}

}  // namespace keel
