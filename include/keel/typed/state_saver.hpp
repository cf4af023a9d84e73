// A part of keel/typed/machine.hpp.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "keel/port/simple_machine.hpp"
#include "keel/typed/snapshot_draft.hpp"

namespace keel::detail {

// Throws std::logic_error if the state needs a later version than the TypedApi has.
void check_state_version(std::uint32_t needed, std::uint32_t newest);

// Takes the snapshots of a TypedMachine, in pieces where its state allows that.
//
// A subclass may override `save`, and C++ cannot tell whether it has. So a snapshot always goes through that function.
// If the state has frozen maps, TypedMachine::save leaves its draft here and returns a placeholder. If something else
// comes back, the subclass has bytes of its own, and `save` is called again for the whole state.
class StateSaver {
 public:
  using Write = std::function<void(SnapshotDraft&, const std::shared_ptr<DraftTotals>&)>;

  StateSaver() = default;
  // The copy of a machine does not belong to the original's node.
  StateSaver(const StateSaver& /*other*/) noexcept {}
  // NOLINTNEXTLINE(bugprone-unhandled-self-assignment)
  StateSaver& operator=(const StateSaver& /*other*/) noexcept { return *this; }

  void use_executor(Executor* executor) { executor_ = executor; }
  [[nodiscard]] Result<std::unique_ptr<SnapshotSource>> snapshot_of(SimpleMachine& machine);
  // What TypedMachine::save returns within `snapshot_of`. Empty if that function must encode the state itself.
  [[nodiscard]] std::optional<std::string> try_draft(std::uint32_t newest_version, const Write& write) const;

 private:
  Executor* executor_ = nullptr;
  std::unique_ptr<SnapshotSource>* drafted_ = nullptr;  // set while `snapshot_of` calls `save`
};

}  // namespace keel::detail
