#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "keelkv/data/kv_value.hpp"

namespace keelkv::rdb {

// The payload of DUMP, in the oldest encoding that holds the value, so that as many releases of Redis as possible
// accept it. It is the same on every node. None if it would exceed PayloadWriter::max_bytes, or the value has more than
// `max_dumped_elements`.
[[nodiscard]] std::optional<std::string> dump_value(const KvValue& value);

inline constexpr std::size_t max_dumped_elements = 1u << 22;

}  // namespace keelkv::rdb
