#pragma once

#include <functional>
#include <utility>
#include <variant>

#include "keel/port/observer.hpp"
#include "keelkv/namespace.hpp"

namespace keelkv {

// The error if the event is a failure of the node or of its state machine; otherwise null.
inline const Error* reason_for_end(const NodeEvent& what) {
  if (const auto* failed = std::get_if<NodeFailed>(&what)) return &failed->error;
  if (const auto* failed = std::get_if<MachineFailed>(&what)) return &failed->error;
  return nullptr;
}

// Calls `ended` when the node has failed.
class FailureWatch final : public Observer {
 public:
  explicit FailureWatch(std::function<void(const Error&)> ended) : ended_(std::move(ended)) {}

  [[nodiscard]] EventMask wants() const override { return 0; }
  void on_event(const Event& event) override {
    const Error* const reason = reason_for_end(event.what);
    if (reason == nullptr) return;
    // The disk verifies what it returns, so an entry that the state machine cannot read is not a disk error.
    const bool is_machine = std::holds_alternative<MachineFailed>(event.what);
    ended_({is_machine ? ErrorCode::failed : reason->code, reason->message});
  }

 private:
  std::function<void(const Error&)> ended_;
};

}  // namespace keelkv
