#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "keel/node/node.hpp"
#include "node/identity/start_stage.hpp"
#include "server/admin/request.hpp"
#include "server/group/invitation.hpp"

namespace keel {

// What a starting server asks the admin ports and the ports for peers: GET /join?start=1.
struct StartQuestion {
  NodeId from;
  Incarnation directory = {};
  bool wants_verdict = false;
  ClusterId blank_in = {};  // of a blank asker: the cluster that it would found
  // These two come from a Beacon, whose node has data.
  std::string port = {};  // its own port of the kind that it calls, as HOST:PORT; empty if it has none
  std::string name = {};  // of its cluster, in hexadecimal

  [[nodiscard]] static StartQuestion in(const AdminRequest& request);
  [[nodiscard]] std::string target() const;
};

// Whether the asker's id is a member, as the current leader has confirmed. Admin ports send the numbers.
enum class MemberVerdict : std::uint8_t { unknown = 0, member = 1, removed = 2 };

// The answer.
struct Standing {
  Invitation cluster;  // names a leader only if the founding is complete
  NodeId id = {};
  Incarnation directory = {};
  StartStage stage = StartStage::member;
  bool agrees = false;  // it knows nothing that speaks against a founding
  std::uint64_t founding = 0;
  MemberVerdict verdict = MemberVerdict::unknown;
  Founders founders = {};  // empty unless the asker's directory is one of them

  [[nodiscard]] bool has_leader() const { return stage == StartStage::member && cluster.leader != nobody; }
  [[nodiscard]] std::string json() const;
  // Accepts any text. Errors: `corrupt`, `wrong_version`.
  static Result<Standing> parse(std::string_view json);
};

// `done` may run at once.
void answer_start_question(Node& node, bool agrees, const StartQuestion& question, Completion<Standing> done);

}  // namespace keel
