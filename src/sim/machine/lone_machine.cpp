#include "sim/machine/lone_machine.hpp"

#include <utility>

#include "core/base/try.hpp"
#include "keel/port/snapshot_source.hpp"
#include "runtime/machine/catching.hpp"

namespace keel::sim {
namespace {

template <class T, class Begin>
Result<T> finished_at_once(Begin begin) {
  const auto result = std::make_shared<Result<T>>(fail(ErrorCode::unsupported, "it has not finished"));
  KEEL_TRY(catching([&] { begin([result](Result<T> given) { *result = std::move(given); }); }));
  return std::move(*result);
}

}  // namespace

LoneMachine::LoneMachine(std::unique_ptr<StateMachine> machine) : machine_(std::move(machine)) {
  (void)machine_->machine_traits();
  (void)machine_->applied();
}

Result<Reply> LoneMachine::apply(Command command) {
  command_ = std::move(command);
  const auto begin = [this](auto done) { machine_->apply({&command_, 1}, command_.index, std::move(done)); };
  KEEL_ASSIGN(Replies replies, finished_at_once<Replies>(begin));
  if (replies.size() != 1) return fail(ErrorCode::failed, "the state machine must give one reply to each command");
  return std::move(replies.front());
}

Result<std::string> LoneMachine::save() {
  const auto bytes = std::make_shared<std::string>();
  const auto take = [bytes](std::string_view piece) -> Result<void> {
    bytes->append(piece);
    return {};
  };
  KEEL_TRY(finished_at_once<void>([&](auto done) {
    machine_->use_format_level(newest_format);
    auto source = machine_->snapshot();
    if (!source) return done(std::unexpected(source.error()));
    read_snapshot(std::move(*source), take, std::move(done));
  }));
  return std::move(*bytes);
}

Result<void> LoneMachine::load(std::string snapshot, Index index) {
  auto source = make_snapshot_source([left = std::move(snapshot)]() mutable { return std::exchange(left, {}); });
  return finished_at_once<void>([&](auto done) { machine_->restore(std::move(source), index, std::move(done)); });
}

}  // namespace keel::sim
