#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "keelkv/commands/command.hpp"
#include "keelkv/data/kv_value.hpp"
#include "keelkv/dump/payload_reader.hpp"

namespace keelkv::rdb {

// What `load_value` costs, found by reading the payload without building its value. The growth is that of the value's
// contents, and 0 for a payload that is seen to be invalid.
[[nodiscard]] CostEstimate cost_of_loading(std::string_view payload);

// The value in a payload of DUMP, which may be any bytes. Only duplicates show while the value is built. All other
// faults are found before, so they are refused quickly and take no memory that `cost_of_loading` has not stated.
// `on_element` is that of Tally.
[[nodiscard]] Parsed<KvValue> load_value(std::string_view payload, const std::function<void()>& on_element = {});

}  // namespace keelkv::rdb
