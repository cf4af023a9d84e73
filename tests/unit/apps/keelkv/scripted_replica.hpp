#pragma once

#include <deque>
#include <string>

#include "guard_platform.hpp"
#include "keelkv/commands/kv_machine.hpp"
#include "keelkv/server/kv_replica.hpp"

namespace keelkv {

// A fake replica: operations wait until the test completes them.
class ScriptedReplica final : public KvReplica {
 public:
  ScriptedReplica(KvMachine& machine, Executor& executor, const TlsOptions& tls = {})
      : machine_(machine), platform_(executor) {
    ReplicaOptions options;
    options.cluster = "keelkv";
    options.id = 1;
    options.tls = tls;
    guard_ = Guard::open(options, platform_, log_).value();
    guard_->follow(std::make_shared<Configuration>(), options.cluster).value();
  }

  void submit(ByteView command, std::shared_ptr<ReplyTarget> target, SubmitDeadlines,
              Completion<Applied> done) override {
    writes.push_back({std::string(reinterpret_cast<const char*>(command.data()), command.size()), std::move(target),
                      std::move(done)});
  }
  void read(const ReadOptions& options, Completion<Index> done) override {
    last_read = options;
    reads.push_back(std::move(done));
  }
  void confirm_list(Instant, Completion<Index> done) override { reads.push_back(std::move(done)); }
  [[nodiscard]] ListState list_state() const override { return list; }
  void save(Completion<Index> done) override { saves_asked.push_back(std::move(done)); }
  [[nodiscard]] std::vector<SnapshotInfo> snapshots() const override { return stored; }
  void read_snapshot(Index index, std::uint64_t offset, std::size_t max_bytes,
                     Completion<std::vector<std::byte>> done) override {
    snapshot_reads.push_back({index, offset, max_bytes, std::move(done)});
  }
  void edit_access(AccessEdit edit, Duration, Completion<bool> done) override {
    edits_.emplace_back(std::move(edit), std::move(done));
  }
  void defer_commit_notices(bool) override {}
  [[nodiscard]] DeadlineHold& deadline_hold() override { return hold; }
  [[nodiscard]] Guard& guard() override { return *guard_; }
  [[nodiscard]] Term term() const override { return state.raft.term; }
  [[nodiscard]] std::uint32_t format_level() const override { return level; }
  [[nodiscard]] KvSaves saves() const override { return saved; }
  [[nodiscard]] NodeStatus status() const override { return state; }

  // Applies the waiting write at `position` and answers it.
  void apply(std::size_t position = 0) {
    Write write = take(position);
    Command command{.index = machine_.applied_index().next(),
                    .term = Term(1),
                    .kind = EntryKind::command,
                    .bytes = std::as_bytes(std::span(write.bytes)),
                    .envelope = {.wall_time = log_time},
                    .context = write.target};
    const LogPosition at{Term(1), command.index};
    machine_.apply({&command, 1}, command.index,
                   [&](Result<Replies> replies) { write.done(Applied{replies.value().at(0), at}); });
  }
  void apply_all() {
    while (!writes.empty())
      apply();
  }
  void refuse(Error error, std::size_t position = 0) { take(position).done(std::unexpected(std::move(error))); }

  void set_access(AccessList access) {
    auto configuration = std::make_shared<Configuration>();
    configuration->access = std::move(access);
    guard_->on_event({.at = {}, .what = RaftEvent(ConfigurationInForce{Index(1), std::move(configuration)})});
  }
  void edit_all() {
    for (auto& [edit, done] : std::exchange(edits_, {})) {
      AccessList wanted = guard_->access();
      const auto edited = edit(wanted, platform_.executor().wall_now());
      const bool differs = edited && wanted != guard_->access();
      if (differs) set_access(std::move(wanted));
      done(edited ? Result<bool>(differs) : std::unexpected(edited.error()));
    }
  }

  void confirm() { end_read(machine_.applied_index()); }
  void end_read(Result<Index> result) {
    Completion<Index> done = std::move(reads.front());
    reads.pop_front();
    done(std::move(result));
  }

  struct Write {
    std::string bytes;
    std::shared_ptr<ReplyTarget> target;
    Completion<Applied> done;
  };
  struct SnapshotRead {
    Index index;
    std::uint64_t offset;
    std::size_t max_bytes;
    Completion<std::vector<std::byte>> done;
  };
  std::deque<Write> writes;
  std::deque<Completion<Index>> reads;
  ReadOptions last_read;
  std::deque<Completion<Index>> saves_asked;
  std::deque<SnapshotRead> snapshot_reads;
  std::vector<SnapshotInfo> stored;
  KvSaves saved;
  DeadlineHold hold;
  ListState list = ListState::leads;
  NodeStatus state;
  std::uint32_t level = format_with_pipelines - 1;  // each write is an entry, to which a test can give its own outcome
  std::string audit;                                // its lines
  WallTime log_time{};                              // the timestamp of applied entries

 private:
  Write take(std::size_t position) {
    Write write = std::move(writes.at(position));
    writes.erase(writes.begin() + static_cast<std::ptrdiff_t>(position));
    return write;
  }

  KvMachine& machine_;
  GuardPlatform platform_;
  EventLog log_{[this](const LogLine& line) { audit += std::string(line.text) + '\n'; }};
  std::unique_ptr<Guard> guard_;
  std::deque<std::pair<AccessEdit, Completion<bool>>> edits_;
};

}  // namespace keelkv
