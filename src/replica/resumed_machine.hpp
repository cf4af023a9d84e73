#pragma once

#include <utility>

#include "keel/port/state_machine.hpp"

namespace keel {

// Hands a state machine from one Node to the next. The machine sees a single run, in which `applied` is called only once.
class ResumedMachine final : public StateMachine {
 public:
  // `applied`: how far the first node has come.
  ResumedMachine(StateMachine& inner, Index applied) : inner_(inner), applied_(applied) {}

  Index applied() override { return applied_; }
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
    inner_.apply(commands, up_to, std::move(done));
  }
  Result<std::unique_ptr<SnapshotSource>> snapshot() override { return inner_.snapshot(); }
  void restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) override {
    inner_.restore(std::move(source), index, std::move(done));
  }
  [[nodiscard]] bool wants_appended() const override { return inner_.wants_appended(); }
  void appended(std::span<Command> commands, IndexRange range) override { inner_.appended(commands, range); }
  void truncated(IndexRange range) override { inner_.truncated(range); }
  [[nodiscard]] bool frees_space(ByteView command) const override { return inner_.frees_space(command); }
  [[nodiscard]] std::uint32_t machine_version() const override { return inner_.machine_version(); }
  [[nodiscard]] std::uint32_t version_needed_for(ByteView command) const override {
    return inner_.version_needed_for(command);
  }
  [[nodiscard]] std::optional<StateDigest> quick_digest() const override { return inner_.quick_digest(); }
  void compute_digest(Completion<StateDigest> done) override { inner_.compute_digest(std::move(done)); }
  void use_format_level(std::uint32_t level) override { inner_.use_format_level(level); }
  [[nodiscard]] std::string session_terms() const override { return inner_.session_terms(); }

 private:
  StateMachine& inner_;
  const Index applied_;
};

}  // namespace keel
