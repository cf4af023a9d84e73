#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <string>
#include <string_view>
#include <variant>

#include "keel/base/ids.hpp"
#include "keelkv/data/collections.hpp"
#include "keelkv/data/scan_map.hpp"
#include "keelkv/data/stream_value.hpp"
#include "keelkv/namespace.hpp"

namespace keelkv {

// A string that is hashed in blocks, so that the cost of a change depends on the changed bytes, not on the string's
// length.
class StringValue {
 public:
  [[nodiscard]] const std::string& text() const { return text_; }
  [[nodiscard]] std::uint64_t hash() const { return hash_; }
  [[nodiscard]] std::size_t bytes() const { return text_.size(); }

  void assign(std::string_view text);
  void append(std::string_view tail) { write(text_.size(), tail); }
  // Overwrites the string from `at` on. A gap between its end and `at` is filled with zeros.
  void write(std::size_t at, std::string_view bytes);
  // `size` must not be more than the present size.
  void truncate(std::size_t size);

 private:
  std::string text_;
  std::uint64_t hash_ = 0;  // the sum over all blocks
};

// The value of a key. Strings, the most frequent type, are stored inline.
using KvValue = std::variant<StringValue, std::unique_ptr<ListValue>, std::unique_ptr<SetValue>,
                             std::unique_ptr<SortedSetValue>, std::unique_ptr<HashValue>, std::unique_ptr<StreamValue>>;

// Null if the value is of another type. `Value` is KvValue, const or not.
template <class T, class Value>
[[nodiscard]] auto* value_as(Value& value) {
  if constexpr (std::is_same_v<T, StringValue>) {
    return std::get_if<StringValue>(&value);
  } else {
    const auto* const held = std::get_if<std::unique_ptr<T>>(&value);
    using Pointer = std::conditional_t<std::is_const_v<Value>, const T*, T*>;
    return held == nullptr ? Pointer(nullptr) : Pointer(held->get());
  }
}

template <class T>
[[nodiscard]] KvValue empty_value() {
  if constexpr (std::is_same_v<T, StringValue>) {
    return StringValue();
  } else {
    return std::make_unique<T>();
  }
}

[[nodiscard]] std::string_view type_name(const KvValue& value);
// Hash of the contents and their type, without the key.
[[nodiscard]] std::uint64_t hash_of(const KvValue& value);
// Estimated memory use in bytes. It depends only on the sizes of the value and its elements, so it is the same on every
// node.
[[nodiscard]] std::size_t memory_of(const KvValue& value);
// The number of elements of a collection; 1 for a string.
[[nodiscard]] std::size_t elements_of(const KvValue& value);
// True for a collection without elements. An empty string or stream is a valid value.
[[nodiscard]] bool is_empty(const KvValue& value);
[[nodiscard]] KvValue copy_of(const KvValue& value);

inline constexpr std::int64_t never = std::numeric_limits<std::int64_t>::max();

struct KvEntry {
  std::int64_t expiry = never;  // in milliseconds since 1970; the key has expired when the log's time reaches it
  Index changed{};              // the log entry that last changed the key
  [[no_unique_address]] KvValue value;
};

using Keys = ScanMap<KvEntry, 256>;

// The encoding that Redis with default settings would use for this value, for OBJECT ENCODING. keelkv itself does not
// use these encodings.
[[nodiscard]] std::string_view encoding_name(const KvValue& value);

}  // namespace keelkv
