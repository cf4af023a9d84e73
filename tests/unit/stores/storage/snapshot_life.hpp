#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "keel/conformance/snapshot_store.hpp"
#include "keel/sim/sim_disk.hpp"
#include "keel/storage/file_snapshot_store.hpp"
#include "test_executor.hpp"

namespace keel::test {

inline constexpr LogIdentity snapshot_owner{ClusterId(0xc1), GroupId(3), NodeId(2)};

// One run of a process with a snapshot store on a simulated disk, from its start to its end or a crash. The state that
// it saves at an index is derived from that index.
class SnapshotLife {
 public:
  explicit SnapshotLife(sim::SimMedia& media, FileSnapshotOptions options = {.part_bytes = 1'000, .reserve_bytes = 0})
      : media_(media), options_(options) {}

  Result<FoundSnapshots> open() { return store.open(); }

  template <class T>
  Result<T> wait(std::function<void(Completion<T>)> call) {
    auto result = std::make_shared<std::optional<Result<T>>>();  // outlives an operation that a power cut ends
    call([result](Result<T> r) { *result = std::move(r); });
    executor.run_until([&] { return result->has_value() || !disk.alive(); }, std::chrono::seconds(0));
    return *result ? std::move(**result) : fail(ErrorCode::failed, "never ended");
  }
  Result<SnapshotInfo> save(Index index, std::size_t size) {
    return wait<SnapshotInfo>([&](auto done) {
      auto source = std::make_unique<conformance::StateSource>(conformance::snapshot_state(size, index.value()));
      store.save(conformance::snapshot_base(index), std::move(source), std::move(done));
    });
  }
  Result<void> drop(Index index) {
    return wait<void>([&](auto done) { store.drop(index, std::move(done)); });
  }
  Result<std::vector<std::byte>> read(Index index) {
    std::vector<std::byte> state;
    while (true) {
      auto piece =
          wait<std::vector<std::byte>>([&](auto done) { store.read(index, state.size(), 1u << 20, std::move(done)); });
      if (!piece) return piece;
      if (piece->empty()) return state;
      state.insert(state.end(), piece->begin(), piece->end());
    }
  }
  // Whether a snapshot that `open` returned can be read, with the state of its index.
  bool is_intact(const SnapshotInfo& info) {
    const Index index = info.base.position.index;
    const auto state = read(index);
    return state && conformance::same(info.base, conformance::snapshot_base(index)) && state->size() == info.bytes &&
           *state == conformance::snapshot_state(state->size(), index.value());
  }

  TestExecutor executor;

 private:
  sim::SimMedia& media_;
  FileSnapshotOptions options_;

 public:
  sim::SimDisk disk{executor, media_};
  FileSnapshotStore store{disk, executor, snapshot_owner, options_};
};

}  // namespace keel::test
