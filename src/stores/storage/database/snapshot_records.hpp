#pragma once

#include <cstddef>
#include <vector>

#include "keel/base/error.hpp"
#include "stores/storage/fields.hpp"

// A snapshot of a database: a sequence of records, each after its size. docs/internals/formats-storage.md describes the
// bytes.
namespace keel {

// Writes a snapshot in pieces. It shows the state at its construction, whatever is committed meanwhile.
class Dump {
 public:
  virtual ~Dump() = default;
  // Returns the next piece, of at most `max_bytes`. The piece is empty at the end of the snapshot.
  Result<std::vector<std::byte>> next(std::size_t max_bytes);

 protected:
  // Adds some records, or none. False at the end, and after an error.
  virtual bool write_more() = 0;
  [[nodiscard]] virtual Result<void> status() const = 0;

  // Adds one record; `fill` writes its fields.
  template <class Fill>
  void add_record(Fill fill) {
    const std::size_t begin = written_.size();
    FieldWriter out(written_);
    out.put(std::uint32_t{0});
    fill(out);
    store(written_.data() + begin, static_cast<std::uint32_t>(written_.size() - begin - sizeof(std::uint32_t)));
  }

 private:
  std::vector<std::byte> written_;  // the bytes from `returned_` on have not been returned yet
  std::size_t returned_ = 0;
};

// Replaces the application's state by that of a snapshot.
class Load {
 public:
  virtual ~Load() = default;
  // `begin`, `take` and `end` are each called in a transaction. The state is not complete before `end` has succeeded.
  // Errors: `corrupt`.
  virtual Result<void> begin() = 0;
  virtual Result<void> take(ByteView piece);
  virtual Result<void> end();

 protected:
  virtual Result<void> run(ByteView record) = 0;

 private:
  std::vector<std::byte> rest_;  // the beginning of a record
};

}  // namespace keel
