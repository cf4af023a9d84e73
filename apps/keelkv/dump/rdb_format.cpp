#include "keelkv/dump/rdb_format.hpp"

#include <boost/crc.hpp>

namespace keelkv::rdb {

std::uint64_t checksum_of(std::string_view bytes) {
  boost::crc_optimal<64, 0xad93d23594c935a9, 0, 0, true, true> crc;
  crc.process_bytes(bytes.data(), bytes.size());
  return crc.checksum();
}

}  // namespace keelkv::rdb
