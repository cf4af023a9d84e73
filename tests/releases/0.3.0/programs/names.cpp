// Uses the parts of 0.3.0 that have since got other fields or functions. None may cause a warning.
#include "keel/base/assert.hpp"
#include "keel/follow.hpp"
#include "keel/node/node.hpp"
#include "keel/port/forwarding_machine.hpp"
#include "keel/port/session_machine.hpp"
#include "keel/port/simple_machine.hpp"
#include "keel/replica/fencing.hpp"

#define CHECK(condition) KEEL_ASSERT(condition, "it held in 0.3.0")

using namespace keel;

namespace {

struct Versioned final : SimpleMachine {
  Reply execute(const Command&) override { return {}; }
  [[nodiscard]] std::uint32_t machine_version() const override { return 7; }
};

struct Wrapper final : ForwardingMachine {
  explicit Wrapper(StateMachine& inner) : ForwardingMachine(inner) {}
};

void positional_values() {
  const Error error{ErrorCode::compacted, "message", 0, 5};
  CHECK(error.first_available == 5 && error == Error(error));
  const FollowOptions follow{"name", Duration(1), Duration(2), 3, Duration(4)};
  CHECK(follow.max_bytes == 3 && follow.linger == Duration(4));
  const FencingOptions fencing{Index(), true};
  CHECK((fenced_position({Term(2), Index(7)}, fencing) == LogPosition{Term(2), Index(7)}));
  const Records records{2, {}, 3, Index(4), true};
  CHECK(records.machine_version == 3 && records.requires_tls);
}

void designated_values() {
  const NodeOptions options{.raft = {.id = NodeId(1)}, .newest_format = 2, .max_held_log_bytes = 9};
  CHECK(options.max_held_log_bytes == 9);
  const Configuration members{.members = {{.id = NodeId(1)}}, .format_level = format_with_directories, .access = {}};
  CHECK(decode_configuration(encode(members).bytes()) == members);
  const LogPosition fenced = fenced_position({Term(2), Index(7)}, {.above = Index(3 * fencing_index_step)}).value();
  CHECK(fenced.index > Index(3 * fencing_index_step));
}

void parts() {
  Versioned inner;
  Wrapper wrapper(inner);
  CHECK(SessionMachine(wrapper).machine_version() == 7);
}

}  // namespace

int main() {
  positional_values();
  designated_values();
  parts();
}
