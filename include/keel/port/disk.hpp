#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "keel/base/payload.hpp"
#include "keel/port/completion.hpp"

namespace keel {

// An open file. Destroying it neither syncs nor cancels operations in progress: the Disk keeps the descriptor open
// until they have ended.
class File {
 public:
  virtual ~File() = default;
  [[nodiscard]] virtual const std::string& name() const = 0;
};

// One piece of a write; `owner` keeps the bytes alive until the write is done.
struct DiskBuffer {
  ByteView bytes;
  Payload owner;
};

// Releases one reference to a block.
struct ReleaseBlock {
  void operator()(Block* block) const { block->release(); }
};
// One reference to a block, released with the pointer.
using BlockPtr = std::unique_ptr<Block, ReleaseBlock>;

// One directory of files, held exclusively by this process. Operations that run while a store is serving are
// asynchronous: only threads inside the Disk may block on the device, never the log above it. Operations that run only
// while a store opens are synchronous. Names are plain file names without a slash.
//
// The asynchronous operations form three lanes, so that neither reading old entries nor allocating a file delays a
// write: `write_sync`; `read` and `read_file`; and all others, which create, rename or remove files. Within a
// lane, operations take effect and complete in the order of their calls; between lanes there is no order. A read sees
// every write whose `done` has run when the read is called. Of a write that is still in progress, or begins later, it
// may see any part. All calls are made on the executor. All completions run there too, none from inside the call that
// took it.
//
// Errors are `io` (with the operation, the file and the system's reason), `overloaded` (no space), `not_found`,
// `exists`, `locked`.
class Disk {
 public:
  virtual ~Disk() = default;

  // Synchronous operations, for opening a store: the caller's thread waits for the device.

  // Locks the directory for the life of this Disk: `locked` if another Disk or process holds it. Calling it again does
  // nothing. Also syncs the directory, because an earlier process may have been killed between a rename and its sync.
  virtual Result<void> lock() = 0;
  virtual Result<std::vector<std::string>> list() = 0;  // sorted, without a volume's `lost+found`
  virtual Result<std::unique_ptr<File>> open(std::string_view name) = 0;
  virtual Result<std::uint64_t> size(File& file) = 0;
  // Fewer bytes than asked for only at the end of the file.
  virtual Result<std::vector<std::byte>> read_now(File& file, std::uint64_t offset, std::size_t size) = 0;
  // Bytes that can still be allocated.
  virtual Result<std::uint64_t> free_bytes_now() = 0;
  // Makes durable what an earlier process wrote and may not have synced. Data whose sync has failed must be written
  // again instead. Later reads come from the device, as far as the system supports it.
  virtual Result<void> sync_now(File& file) = 0;
  // Like `write_sync`. Needs no new space where files are written in place.
  virtual Result<void> write_now(File& file, std::uint64_t offset, ByteView bytes) = 0;
  // Writes a whole small file durably and atomically, replacing any file of that name: temporary file, sync, rename,
  // directory sync. After a crash either the old or the new contents are there. This is the only synchronous operation
  // that may also be called while a store is serving, for events that happen a few times in a node's life (the first
  // contact with a peer): everything else waits for it.
  virtual Result<void> replace_now(std::string_view name, ByteView contents) = 0;

  // Creates a file of `size` zero bytes, a multiple of 4,096. Its blocks are allocated and written, and the file and
  // its directory entry are synced. `exists` if there already is one. A crash before completion may leave no file, or
  // one of any size up to `size`.
  virtual void create(std::string name, std::uint64_t size, Completion<std::unique_ptr<File>> done) = 0;
  // Like `create`, but the blocks need only be allocated. They read as zeros. That is faster, but the first write to
  // each is slower: for files that get few, large writes.
  virtual void reserve(std::string name, std::uint64_t size, Completion<std::unique_ptr<File>> done) {
    create(std::move(name), size, std::move(done));
  }
  // Creates a file with these contents. The file and its directory entry are synced. For bulk data: it takes as long as
  // the device needs, without delaying the other lanes. `exists` if there already is one; `overloaded` if there is no
  // space, and then no file is left. A crash before completion may leave no file, or one with any part of the contents.
  // Only snapshot files and a ContentStore need this and `read_file`; by default both fail with `unsupported`.
  virtual void create_with(std::string name, std::vector<DiskBuffer> contents, Completion<std::unique_ptr<File>> done);
  // Renames an open file atomically and syncs the directory. Fails with `exists` instead of replacing a file.
  virtual void rename(File& file, std::string to, Completion<void> done) = 0;
  virtual void remove(std::string name, Completion<void> done) = 0;
  // Writes and fdatasyncs in one operation: `done` runs when the bytes are durable. The range must lie within the size
  // of a file made by `create`. The bytes after it, up to the next multiple of 4,096, may become zeros, so that whole
  // blocks can be written; nothing else changes. A crash before completion may leave any part of this write, and of
  // other incomplete writes.
  virtual void write_sync(File& file, std::uint64_t offset, std::vector<DiskBuffer> buffers, Completion<void> done) = 0;
  // Fewer bytes than asked for only at the end of the file. The range may have been overwritten since the call: a
  // caller that reuses file space must check, when the bytes arrive, that the range still belonged to the data it
  // wanted.
  virtual void read(File& file, std::uint64_t offset, std::size_t size, Completion<BlockPtr> done) = 0;
  // Reads the first `size` bytes of a file that is not open: for files that are too many to be kept open.
  virtual void read_file(std::string name, std::size_t size, Completion<BlockPtr> done);

  // Bytes that can still be allocated.
  virtual void free_bytes(Completion<std::uint64_t> done) = 0;
  // After it returns, no completion runs. Operations in progress may or may not reach the disk.
  virtual void stop() = 0;
};

// A disk that holds only a log needs neither of these two. Asking for the free space first makes the completion run in a later task.
inline void Disk::create_with(std::string /*name*/, std::vector<DiskBuffer> /*contents*/,
                              Completion<std::unique_ptr<File>> done) {
  free_bytes([done = std::move(done)](const Result<std::uint64_t>&) mutable {
    done(fail(ErrorCode::unsupported, "this Disk does not implement create_with"));
  });
}
inline void Disk::read_file(std::string /*name*/, std::size_t /*size*/, Completion<BlockPtr> done) {
  free_bytes([done = std::move(done)](const Result<std::uint64_t>&) mutable {
    done(fail(ErrorCode::unsupported, "this Disk does not implement read_file"));
  });
}

}  // namespace keel
