#include "keelkv/data/snapshot_format.hpp"

#include "core/base/assert.hpp"

namespace keelkv::snapshot_format {

void append_fixed(std::string& out, std::uint64_t value, std::size_t bytes) {
  for (std::size_t i = 0; i < bytes; ++i)
    out.push_back(static_cast<char>(value >> (8 * i)));
}

std::uint64_t read_fixed(std::string_view bytes) {
  std::uint64_t value = 0;
  for (std::size_t i = 0; i < bytes.size(); ++i)
    value |= static_cast<std::uint64_t>(static_cast<unsigned char>(bytes[i])) << (8 * i);
  return value;
}

Record::~Record() {
  const std::size_t size = out_.size() - begin_ - size_bytes;
  KEEL_ASSERT(size <= max_record, "a record of a snapshot is smaller than 64 MiB");
  for (std::size_t i = 0; i < size_bytes; ++i)
    out_[begin_ + i] = static_cast<char>(size >> (8 * i));
}

}  // namespace keelkv::snapshot_format
