#pragma once

#include <cstdint>
#include <memory>

#include "keel/base/seed.hpp"
#include "keel/port/disk.hpp"
#include "keel/port/executor.hpp"
#include "keel/port/log_store.hpp"

namespace keel {

// The owner of a log. Stored in every file, so that files of another node are recognised.
struct LogIdentity {
  ClusterId cluster;
  GroupId group;
  NodeId node;
  bool operator==(const LogIdentity&) const = default;
};

// The log's size, and that of its files.
struct WriteAheadLogOptions {
  // The size of one file of the log: 4 KiB to 1 GiB, a multiple of 4 KiB.
  std::uint64_t segment_bytes = 64u << 20;
  // The most that the log's files may take: at least three times `segment_bytes`. Near this size, a node refuses
  // commands until a snapshot has freed space. The log itself only reports that `stats().free_bytes` is 0, and still
  // accepts writes, so that a vote never fails for lack of a few hundred bytes.
  std::uint64_t max_log_bytes = ~std::uint64_t{0};
  // How many of the files freed by compaction are kept for reuse as they are, which costs neither zeros nor reads. But
  // in such a file, damage to the last record before a crash looks like a torn write (docs/reference/guarantees.md).
  // None is kept while the disk has room for fewer than four segments.
  //
  // Unless this is 0, a log at format level 4 keeps further files, up to its own size. It reads them before reuse, and
  // so detects damage as in new files. They are removed after a minute without a new segment, and when the disk has
  // less free space than eight segments or twice the log's files.
  std::uint32_t spare_segments = 1;
  // Source of the salts that mark the records of a segment. It must be secret, or a client could write a payload that
  // looks like a record.
  Seed salt_seed;
  // A new log starts with a file of this size, and doubles it from file to file, up to `segment_bytes`. A multiple of 4
  // KiB. A larger file takes at most an eighth of the disk's free space.
  std::uint64_t first_segment_bytes = 256u << 10;
};

// A log store over a Disk. It has preallocated segment files, to which batches of unchanged frames are appended, the
// file `vote` with a second copy of the vote, and the file `notes`. The bytes are described in
// docs/internals/formats-storage.md.
//
// Group commit: one write is outstanding; the batches that arrive meanwhile form the next one, as a single record. A
// record is in the log completely or not at all, so a prefix of the batches survives a crash.
//
// Segments. They start small. The next segment is prepared ahead of time, if possible by recycling one that compaction
// freed. The old records in a recycled file still have valid checksums. A random salt in the header and in each record,
// and a checksum chained from record to record, distinguish new records from old ones. A full segment ends in a footer
// with everything that `open` needs, so only the last segment is read completely. A file that was read before its reuse
// has a hash of each old sector, and counts as created from zeros below.
//
// Votes. A batch that changes the hard state is done when two files have it: first the log, then one of the two slots
// of the file `vote`, which alternate. `open` takes the newer copy: the higher term, and within a term the one with a
// vote. So damage in one place never loses a vote that was reported durable.
//
// Notes. New notes overwrite two equal copies in the file `notes`, one after the other, once everything written before
// them is in the log. This needs no new space, and one damaged copy does no harm.
//
// Recovery. Damage must never look like a write that a crash interrupted: that one may be cut off, damaged data may
// have been acknowledged (H51, see docs/internals/hazards.md). What decides is whether the bytes are known to have been
// synced. They are if they lie below an offset recorded in
//  - any later record (each says how much of its segment was durable before it),
//  - the footer of the segment, or the first record of the next one,
//  - the file `vote`, which is updated at each new vote, at each open, after 200 ms without a write, and at a close
//    while nothing is being written.
//
//      found at open                                      what `open` does
//      -------------------------------------------------  -----------------------------------------------------------
//      known to have been synced:
//        damaged frame of an entry, intact record head    reports the entry as `untrusted`; `read` fails with `corrupt`
//        damaged frame of a configuration entry           fails with `corrupt`
//        damaged record head                              fails with `corrupt`
//        missing records, entries or segment              fails with `corrupt`
//      last record, damaged, not known to have been synced:
//        a sector of it was never written                 cuts it off, reports `torn_tail`
//        all sectors written, file created from zeros     treats it as synced: see above
//        all sectors written, recycled file               cuts it off, reports `torn_tail` (cannot tell the difference)
//      damaged footer                                     reads the records of that segment instead, at each open
//      one damaged copy of a segment header               uses the other copy
//      both copies damaged                                uses the footer; without one, fails with `corrupt`
//      next segment that was never finished               removes it
//      one damaged slot in `vote`                         uses the other slot and the log
//      one damaged copy in `notes`                        uses the other copy, repairs both
//      both copies in `notes` damaged, or file missing    fails with `corrupt`
//      files of another cluster or node                   fails with `wrong_cluster` or `wrong_node`
//
// `corrupt` names file and offset. Segments with a footer are not read through at open, so `read` is what finds damage
// in their entries. An untrusted entry has a known index and term but lost its payload; writing it again (a truncation
// and the entries after it) repairs the log. After any other damage, `open_damaged` and a reset begin a new log; the
// old segments are kept under another name until the next compaction. After a cut the segment is closed, so that the
// rest of the torn record can never become valid again. So damage can cost an acknowledged write only in a recycled
// file, when the process was killed within 200 ms of that write.
//
// Disk space. What `stats().free_bytes` promises fits into segments that exist or can be created. The next segment is
// created long before it is needed. If the disk is too full for that, `free_bytes` is what is left of the current
// segment, and reaches 0 before the segment is full. Only a batch larger than a segment needs a file created on demand;
// if that fails, the log fails. Each segment's File stays open, but a PosixDisk keeps descriptors only for as many as
// the process can spare.
class WriteAheadLog final : public LogStore {
 public:
  WriteAheadLog(Disk& disk, Executor& executor, WriteAheadLogOptions options, LogIdentity identity);
  ~WriteAheadLog() override;

  // Errors, in addition to those of LogStore: `invalid` (options).
  Result<Recovered> open() override;
  Result<Recovered> open_damaged() override;
  void write(WriteBatch batch, Completion<void> done) override;
  void read(IndexRange range, std::size_t max_bytes, Completion<std::vector<Entry>> done) override;
  [[nodiscard]] LogStats stats() const override;
  void close() override;
  Result<Recovered> open_corrected() override;
  [[nodiscard]] bool can_replace() const override { return true; }
  void replace(Entry entry, Completion<void> done) override;

 private:
  friend struct DamagedEntry;
  friend struct LogDiskSpace;
  class Log;
  std::shared_ptr<Log> log_;
};

}  // namespace keel
