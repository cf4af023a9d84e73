#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <unordered_map>

#include "keelkv/data/kv_value.hpp"
#include "keelkv/data/record_reader.hpp"

namespace keelkv {

// Writes the elements of a collection as records, in order and as they were when the reader was created, while the
// collection changes: before an element that was not read yet is changed, moved or removed, its record is kept. So the
// memory needed depends on what changes, and every position that is still to be read either has a kept record or its
// original element.
//
//   Of the keys a b c d, only a has been read. DEL b moves d to b's position, so b and d are kept. DEL a then keeps c.
//
// A large collection among the elements gets a reader of its own when it is about to change, or when its turn comes. So
// a change copies what it changes, as much again if it removes, and at most `copied_at_once` bytes or one string (8
// MiB) besides; only changes in the middle of a list, which take time in proportion to the list anyway, copy all of it.
class RowReader : public RecordReader {
 public:
  static constexpr std::size_t copied_at_once = 1u << 16;

  bool next(std::string& out) final;

 protected:
  explicit RowReader(std::uint64_t count) : count_(count) {}
  void keep(std::uint64_t position);

 private:
  // Appends the record of the element that is now at the position. Returns a reader for the element's nested records,
  // if any.
  virtual std::unique_ptr<RecordReader> write(std::uint64_t position, std::string& out) = 0;

  struct Kept {
    std::string record;
    std::unique_ptr<RecordReader> inner;
  };

  std::uint64_t position_ = 0;  // of the next element
  std::uint64_t count_;
  std::unique_ptr<RecordReader> inner_;  // reads the elements of the last element returned
  std::unordered_map<std::uint64_t, Kept> kept_;
};

// If `keys` is cleared meanwhile, its elements are moved to `cleared`. `keys` and `cleared` must outlive the reader.
[[nodiscard]] std::unique_ptr<RowReader> read_keys(const Keys& keys, Keys::Row& cleared);

}  // namespace keelkv
