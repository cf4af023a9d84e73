#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "keel/port/state_machine.hpp"

namespace keel {

// Like `read_snapshot`, but stops after `size` bytes. The source continues after them.
void read_up_to(std::shared_ptr<SnapshotSource> source, std::uint64_t size,
                std::move_only_function<Result<void>(std::string_view)> take, Completion<void> done);

// Reads the first `size` bytes of a source, which then continues after them. `corrupt` if it ends before.
void read_beginning(std::shared_ptr<SnapshotSource> source, std::uint64_t size,
                    Completion<std::vector<std::byte>> done);

// Whether a SessionMachine has saved this snapshot: it begins with a table of sessions that matches its checksum.
[[nodiscard]] bool begins_with_sessions(ByteView snapshot);

}  // namespace keel
