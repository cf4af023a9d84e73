// Each wrapper of a state machine puts its own bytes before the snapshot of the machine below it. From the first byte
// on:
//
//   timers          only if there are any       TimerMachine
//   the last split  only in a group of a Host   SplitMachine
//   sessions        only once they were used    SessionMachine
//   recipes         only once they were used    RecipeMachine
//   the state       of the user's machine
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "keel/port/state_machine.hpp"

namespace keel {

// A source with these bytes before those of `rest`. No read returns bytes of both.
[[nodiscard]] std::unique_ptr<SnapshotSource> prepend(std::vector<std::byte> bytes,
                                                      std::shared_ptr<SnapshotSource> rest);
// Like `prepend`, for bytes that were read from `rest`. A read may span both parts, so it returns as much as if the
// bytes had never been taken.
[[nodiscard]] std::unique_ptr<SnapshotSource> put_back(std::vector<std::byte> bytes,
                                                       std::shared_ptr<SnapshotSource> rest);
// What is left of a source whose beginning was read.
[[nodiscard]] inline std::unique_ptr<SnapshotSource> remainder_of(std::shared_ptr<SnapshotSource> source) {
  return prepend({}, std::move(source));
}

// Like `read_snapshot`, but stops after `size` bytes. The source continues after them.
void read_up_to(std::shared_ptr<SnapshotSource> source, std::uint64_t size,
                std::move_only_function<Result<void>(std::string_view)> take, Completion<void> done);

// Reads the first `size` bytes of a source, or all if it has fewer. The source continues after them.
void read_at_most(std::shared_ptr<SnapshotSource> source, std::uint64_t size, Completion<std::vector<std::byte>> done);
// Like `read_at_most`, but fails with `corrupt` if the source has fewer bytes.
void read_beginning(std::shared_ptr<SnapshotSource> source, std::uint64_t size,
                    Completion<std::vector<std::byte>> done);

// Whether a SessionMachine has saved this snapshot: it begins with a table of sessions that matches its checksum.
[[nodiscard]] bool begins_with_sessions(ByteView snapshot);

}  // namespace keel
