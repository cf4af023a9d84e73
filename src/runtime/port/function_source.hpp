#pragma once

#include "keel/port/state_machine.hpp"

namespace keel {

// A source whose reads are calls of one function.
class FunctionSource final : public SnapshotSource {
 public:
  using Done = Completion<std::vector<std::byte>>;
  using Read = std::move_only_function<void(std::size_t max_bytes, Done done)>;
  explicit FunctionSource(Read read) : read_(std::move(read)) {}
  void read(std::size_t max_bytes, Done done) override { read_(max_bytes, std::move(done)); }

 private:
  Read read_;
};

}  // namespace keel
