#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "keel/base/latency.hpp"
#include "keel/port/completion.hpp"
#include "keel/raft/write.hpp"

namespace keel {

// How much a log store holds, and how much it can still take.
struct LogStats {
  Index first;  // the first entry held; last + 1 if there is none
  Index last;
  std::uint64_t bytes = 0;  // on disk: entries and overhead
  // Bytes of framed entries that can still be accepted and are certain to be written. When this gets low the node
  // refuses commands with `overloaded`, so that a full disk never becomes a failed write. At 0 there is still space for
  // votes and a leader's own entries.
  std::uint64_t free_bytes = 0;
  // Estimate of how many bytes the log may still grow; `free_bytes` is the part of it that is certain.
  std::uint64_t left = 0;
  // True if the disk's free space limits `left`, false if a setting of the store does. After a failure: true if the
  // store failed because the disk was full, so it can be opened again once there is space.
  bool disk_limits = false;
  std::uint64_t syncs = 0;  // since open
  std::uint64_t bytes_written = 0;
  LatencyHistogram sync_times = {};  // since open: how long each write of the log took, until it was durable
};

// A LogStore keeps one replica's log, vote and notes: all that Raft needs to survive a crash. Several stores may share
// one device or file, each for its own group.
//
// Threading. All calls are made on the node's executor, and all completions run there. The completion of a write may
// run before `write` returns; that of a read must not run before `read` returns, so post it if the result is known at
// once. A completion may call the store, close it or destroy it.
//
// Durability. `done` of a write runs when the whole batch is durable: a power cut no longer loses it. Completions of
// writes run in the order of the writes. After a crash, `open` finds a prefix of what was written, which includes at
// least every batch whose `done` ran with success. A batch may be found in part; its members then count in the order in
// which WriteBatch declares them.
//
// Errors. An error passed to a write's `done` is final: the node stops, and only `stats` and `close` are called after
// it. A write or sync that failed must not be retried: the page cache may already call the lost page clean (H50, see
// docs/internals/hazards.md; Rebello et al., "Can applications recover from fsync failures?", 2020).
//
// Frames. Every entry is framed, in `write` as in what `read` and `open` return: its payload lies inside its frame,
// which has the entry's index, term, kind and checksums (wire/frame.hpp). Store the frame's bytes
// (`entry.payload.frame()`) unchanged and get the entry back with wire::decode_frame. Payloads are shared, not copied:
// do not change their bytes.
//
// Compaction. `compact_to` allows the store to drop the entries up to a position, now or later, all or some of them. It
// is complete: store it before dropping the entries, and report the base that the log really starts after. `reset_to`
// replaces the whole log with such a base.
class LogStore {
 public:
  virtual ~LogStore() = default;

  // Returns what the last run left. Called once, before anything else; may block.
  // Errors: `corrupt` (names file and offset), `io`, `overloaded` (no space for the files of a first start), `locked`,
  // `wrong_cluster`, `wrong_node`, `wrong_version`.
  virtual Result<Recovered> open() = 0;

  // After `open` has failed with `corrupt`: returns what is still certain. The log counts as empty, `hard_state` is the
  // last one that was reported as durable, and `acknowledged` the last entry that may have been, or a later position.
  // The first write other than of notes must have a `reset_to`, which replaces the damaged log. Until then nothing in
  // it is changed, so a caller may also close the store and leave it to an operator. May block.
  // Errors: `unsupported`; `corrupt` if vote or notes may be lost as well, and then the node must not start.
  virtual Result<Recovered> open_damaged() {
    return fail(ErrorCode::unsupported, "this log store cannot replace a damaged log");
  }

  virtual void write(WriteBatch batch, Completion<void> done) = 0;

  // Returns entries from range.first on, in order and none after range.last: as many as fit in `max_bytes` of payload,
  // but at least one. Sees every write made before it, durable or not. Errors: `compacted` (range.first was dropped),
  // `not_found` (range.first is after the last entry), `corrupt`, `io`.
  virtual void read(IndexRange range, std::size_t max_bytes, Completion<std::vector<Entry>> done) = 0;

  [[nodiscard]] virtual LogStats stats() const = 0;

  // No completion runs after this returns. Writes that were not reported yet may or may not be durable.
  virtual void close() = 0;

  // After `open` has failed with `corrupt`, and before `open_damaged`: undoes damage that the store's own checksums can
  // locate, and opens the whole log like `open`. May block. Errors: `unsupported`; `corrupt` if that was not enough.
  virtual Result<Recovered> open_corrected() { return fail(ErrorCode::unsupported, "this log store corrects nothing"); }
  // Whether the store has `replace`. Without it, a node gives up the entries after a damaged one too, and needs a
  // leader to get them back.
  [[nodiscard]] virtual bool can_replace() const { return false; }
  // Writes an intact copy over a durable entry that is damaged: the same index, term and frame. Changes nothing else,
  // even in a crash. One call at a time; `done` runs when the copy is durable. Errors are not final: `corrupt` (the
  // damage is not in this entry alone), `compacted`, `not_found`, `io`, `unsupported`.
  virtual void replace(Entry /*entry*/, Completion<void> done) {
    done(fail(ErrorCode::unsupported, "this log store cannot replace a single entry"));
  }

  // Whether the store has `set_aside`. Without it, an operator must move the store aside before a removed node can
  // join again. Called instead of `open`.
  [[nodiscard]] virtual bool can_set_aside() const { return false; }
  // Keeps all that the store has under a name that begins with `prefix`, in place of an earlier copy with that name.
  // The next store that is opened here is new, and may have another owner. Called instead of `open`; may block. Durable
  // when it returns. After a crash it is called again, and must then complete the copy, and not replace it by an empty
  // one. Errors: `io`, `locked`, `unsupported`.
  virtual Result<void> set_aside(std::string_view /*prefix*/) {
    return fail(ErrorCode::unsupported, "this log store cannot set its data aside");
  }
};

}  // namespace keel
