#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <filesystem>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "keel/port/append_gate.hpp"
#include "keel/port/disk.hpp"
#include "keel/port/future.hpp"

namespace keel {

// Names content by its bytes: their XXH3-128. Contents that differ by accident never have the same name. But it is not
// a cryptographic hash: whoever wants to can make two contents with one name. If you store what strangers choose, put a
// hash such as SHA-256 into the command too and compare it.
struct ContentId {
  std::uint64_t high = 0;
  std::uint64_t low = 0;
  [[nodiscard]] static ContentId of(ByteView bytes);
  // From 32 hexadecimal digits.
  [[nodiscard]] static std::optional<ContentId> parse(std::string_view text);
  auto operator<=>(const ContentId&) const = default;
};
// 32 hexadecimal digits.
[[nodiscard]] std::string to_string(const ContentId& id);

// What a ContentStore needs to know. The first two are required.
struct ContentOptions {
  // Where the contents are kept, one file each; created if it does not exist. It belongs to this store alone.
  std::filesystem::path directory;
  // The contents that a command refers to; none if it refers to none. Must depend on the command alone.
  std::function<std::vector<ContentId>(std::string_view command)> references;
  // The maximum size of all contents together. Above it, `put` fails with `overloaded`.
  std::uint64_t max_bytes = 64ull << 30;
  // The maximum size of one content, at most 1 GiB. A content must fit into memory a few times.
  std::size_t max_content_bytes = 64u << 20;
  std::uint64_t reserve_bytes = 64u << 20;  // `put` also fails if it would leave less free disk space: the log needs it
  // Gets a missing content in your own way, such as from a file server, instead of from the other members. Its bytes
  // are checked. If this fails for a content that a snapshot needs, a member that has it is asked.
  std::function<void(ContentId id, Completion<std::vector<std::byte>> done)> fetch = {};
  // Opens another disk than `directory`. Called at each start of a node.
  std::function<Result<std::unique_ptr<Disk>>(Executor& executor)> open_disk = {};
};

// Files of megabytes that are replicated without being in the log: a command only has their ids. See AppendGate for
// what this guarantees.
//
//   ContentStore files({.directory = "data/files", .references = ids_in});
//   auto replica = Replica::open({…, .gate = &files}, machine);
//   const auto id = files.put(picture).get();
//   replica->submit("add cat.png " + to_string(*id)).get();
//
// A content is on disk as a whole or not at all, and its name is checked whenever it is read or arrives from another
// member. A damaged one counts as missing, and is fetched again.
//
// Removal is up to the application: see `release`.
//
// It belongs to one node at a time and must outlive it. `put`, `get` and `fetch` may be called from any thread while
// the node runs; before and after they fail with `stopping`. Completions run on the node's executor, where no future
// may be waited for. The other calls are made on that executor, as those of a state machine are.
class ContentStore final : public AppendGate {
 public:
  explicit ContentStore(ContentOptions options);
  ~ContentStore() override;
  ContentStore(const ContentStore&) = delete;
  ContentStore& operator=(const ContentStore&) = delete;

  // Stores content; it is durable when `done` runs. Storing it again does nothing. Errors: `too_large`, `overloaded`
  // (max_bytes, or no disk space), `io`, `stopping`.
  void put(ByteView bytes, Completion<ContentId> done);
  [[nodiscard]] std::future<Result<ContentId>> put(std::string_view bytes);
  // Reads content, from another member if it is not here. Errors: `not_found` (no member that answers has it),
  // `overloaded`, `io`, `stopping`.
  void get(ContentId id, Completion<Payload> done);
  [[nodiscard]] std::future<Result<std::string>> get(ContentId id);
  // Gets those that are missing, without reading them. Errors: as for `get`.
  void fetch(std::vector<ContentId> ids, Completion<void> done);

  [[nodiscard]] bool has(ContentId id) const { return contents_.contains(id); }
  // The state no longer refers to this content since the command at `since`, which is being applied. The content is
  // removed when this node's log starts after that command: until then a member that lags may need it. If it is stored
  // again, or a later command refers to it, it stays.
  void release(ContentId id, Index since);
  // All that are here, in no useful order, also those that no command has referred to yet. After a restart, release
  // what the state does not refer to: earlier releases are forgotten, and some contents were stored but never
  // submitted.
  [[nodiscard]] std::vector<ContentId> contents() const;
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }

  // AppendGate.
  Result<void> started(GateHost& host) override;
  void stopped() override;
  bool has(const Entry& entry) override;
  void fetch(const Entry& entry, NodeId from, Completion<void> done) override;
  void read(std::string_view name, std::uint64_t offset, std::size_t max_bytes, Completion<DataPiece> done) override;
  void log_starts_at(Index first) override;
  void fetch_for_snapshot(Index snapshot, NodeId member, Completion<void> done) override;
  [[nodiscard]] bool is_in_use() const override { return !contents_.empty(); }

 private:
  struct Content {
    std::uint64_t bytes = 0;
    Index used;      // the last entry that is known to refer to it
    Index released;  // 0: it is in use
  };
  struct Arrival;  // a content that is being fetched
  class Copy;      // gets another member's contents for a snapshot

  Result<void> find_contents();
  template <class T, class Call>
  void on_executor(Completion<T> done, Call call);
  void store(ContentId id, const Payload& bytes, Completion<void> done);
  void stored(ContentId id, const Payload& bytes, const Result<void>& result);
  void load(ContentId id, Completion<Payload> done);
  void remember(ContentId id, const Payload& bytes);
  void remove(ContentId id);
  void fetch_all(const std::vector<ContentId>& ids, NodeId from, Completion<void> done);
  void fetch_one(ContentId id, NodeId from, Completion<void> done);
  void fetch_listed(ContentId id, NodeId member, Completion<void> done);
  void start_arrivals();
  void fetch_as_told(ContentId id);
  void ask_for_piece(ContentId id);
  void ask_another(ContentId id, ErrorCode why);
  void take_piece(ContentId id, const DataPiece& piece);
  void end_arrival(ContentId id, Result<void> result);
  [[nodiscard]] std::optional<DataPiece> list_page(std::string_view name, Index snapshot) const;
  [[nodiscard]] std::vector<ContentId> references_of(const Entry& entry) const;

  const ContentOptions options_;
  std::mutex mutex_;              // guards `executor_`, which callers on other threads use
  Executor* executor_ = nullptr;  // null: no node runs
  GateHost* host_ = nullptr;
  std::unique_ptr<Disk> disk_;
  std::shared_ptr<const bool> alive_;  // guards tasks and completions: renewed by each start

  std::map<ContentId, Content> contents_;
  std::uint64_t bytes_ = 0;  // including those that are being written
  std::map<ContentId, std::vector<Completion<void>>> writing_;
  std::map<ContentId, std::vector<Completion<Payload>>> loading_;
  std::deque<std::pair<ContentId, Payload>> recent_;  // in memory, because several members ask for them, piece by piece
  std::map<ContentId, std::unique_ptr<Arrival>> arrivals_;
  std::uint64_t last_arrival_ = 0;
};

}  // namespace keel
