#include "keelkv/data/kv_value.hpp"

#include <algorithm>
#include <array>
#include <type_traits>

#include "keelkv/data/numbers.hpp"
#include "keelkv/data/release.hpp"
#include "keelkv/data/state_hash.hpp"

namespace keelkv {

namespace {

constexpr std::size_t block_bytes = 4096;

// The sum of the hashes of the blocks from `first` to `end` (exclusive). Each depends on the block's position, bytes
// and size.
std::uint64_t hash_of_blocks(std::string_view text, std::size_t first, std::size_t end) {
  std::uint64_t sum = 0;
  for (std::size_t at = first * block_bytes; at < std::min(end * block_bytes, text.size()); at += block_bytes)
    sum += hash_bytes(text.substr(at, block_bytes), at + 1);
  return sum;
}

std::size_t blocks_in(std::size_t bytes) { return (bytes + block_bytes - 1) / block_bytes; }

// Grows the buffer by a quarter where std::string would double it, because spare capacity is not counted.
void extend(std::string& text, std::size_t size) {
  if (size > text.capacity()) {
    std::string larger;
    larger.reserve(std::max(size, text.size() + text.size() / 4));
    larger.append(text);
    text.swap(larger);
  }
  text.resize(size);
}

}  // namespace

void StringValue::assign(std::string_view text) {
  assign_tightly(text_, text);
  hash_ = hash_of_blocks(text_, 0, blocks_in(text_.size()));
}

void StringValue::write(std::size_t at, std::string_view bytes) {
  const std::size_t end = at + bytes.size();
  const std::size_t first = std::min(at, text_.size()) / block_bytes;
  const std::size_t behind = blocks_in(end);
  hash_ -= hash_of_blocks(text_, first, behind);
  if (end > text_.size()) extend(text_, end);
  std::ranges::copy(bytes, text_.begin() + static_cast<std::ptrdiff_t>(at));
  hash_ += hash_of_blocks(text_, first, behind);
}

void StringValue::truncate(std::size_t size) {
  const std::size_t first = size / block_bytes;
  hash_ -= hash_of_blocks(text_, first, blocks_in(text_.size()));
  text_.resize(size);
  if (text_.capacity() > size + size / 4 + 64) text_.shrink_to_fit();
  hash_ += hash_of_blocks(text_, first, blocks_in(size));
}

namespace {

// Calls `act` with the StringValue, ListValue, ... itself.
template <class Act>
auto with_contents(const KvValue& value, Act act) {
  return std::visit(
      [&](const auto& held) {
        if constexpr (requires { *held; }) {
          return act(*held);
        } else {
          return act(held);
        }
      },
      value);
}

// Memory in addition to the bytes of the elements, as measured with glibc and libstdc++ on a 64-bit machine. This
// number and each type's `element_overhead` must never change: they decide which writes are refused, and all nodes must
// refuse the same ones, whatever build they run.
constexpr std::size_t collection_overhead = 300;

KvValue copy_of(const StringValue& value) { return value; }

// A copy keeps the positions of the elements, so that what depends on them, such as the choice of SPOP, stays the same
// on every node.
KvValue copy_of(const ListValue& value) { return std::make_unique<ListValue>(value); }

KvValue copy_of(const SetValue& value) {
  auto copy = std::make_unique<SetValue>();
  for (std::size_t i = 0; i < value.size(); ++i)
    copy->add(value.members().at(i).first);
  return copy;
}

KvValue copy_of(const SortedSetValue& value) {
  auto copy = std::make_unique<SortedSetValue>();
  for (std::size_t i = 0; i < value.size(); ++i) {
    const auto& member = value.members().at(i);
    copy->set(member.first, member.second.value);
  }
  return copy;
}

KvValue copy_of(const HashValue& value) {
  auto copy = std::make_unique<HashValue>();
  for (std::size_t i = 0; i < value.size(); ++i) {
    const auto& field = value.fields().at(i);
    copy->set(field.first, field.second.value);
  }
  return copy;
}

KvValue copy_of(const StreamValue& value) { return value.copy(); }

}  // namespace

std::string_view type_name(const KvValue& value) {
  static constexpr std::array<std::string_view, std::variant_size_v<KvValue>> names = {"string", "list", "set",
                                                                                       "zset",   "hash", "stream"};
  return names[value.index()];
}

std::uint64_t hash_of(const KvValue& value) {
  return mix(with_contents(value, [](const auto& contents) { return contents.hash(); }) + value.index());
}

std::size_t memory_of(const KvValue& value) {
  return with_contents(value, [](const auto& contents) {
    if constexpr (requires { contents.memory(); }) {
      return collection_overhead + contents.memory();
    } else if constexpr (requires { contents.size(); }) {
      return collection_overhead + contents.bytes() +
             contents.size() * std::remove_cvref_t<decltype(contents)>::element_overhead;
    } else {
      return contents.bytes();
    }
  });
}

std::size_t elements_of(const KvValue& value) {
  return with_contents(value, [](const auto& contents) {
    if constexpr (requires { contents.size(); }) {
      return contents.size();
    } else {
      return std::size_t{1};
    }
  });
}

bool is_empty(const KvValue& value) {
  return with_contents(value, [](const auto& contents) {
    if constexpr (requires { contents.empty(); }) {
      return contents.empty();
    } else {
      return false;
    }
  });
}

KvValue copy_of(const KvValue& value) {
  return with_contents(value, [](const auto& contents) { return copy_of(contents); });
}

namespace {

constexpr std::size_t short_collection = 128;
constexpr std::size_t short_element = 64;
constexpr std::size_t many_integers = 512;
constexpr std::size_t embedded_string = 44;
constexpr std::size_t list_in_one_piece = 8192;

// Whether a collection has few elements and all are short. `is_short` tests the element at a position.
template <class IsShort>
bool all_short(std::size_t size, IsShort is_short) {
  if (size > short_collection) return false;
  for (std::size_t i = 0; i < size; ++i) {
    if (!is_short(i)) return false;
  }
  return true;
}

std::string_view name_of(const StringValue& value) {
  if (parse_integer(value.text())) return "int";
  return value.bytes() <= embedded_string ? "embstr" : "raw";
}

std::string_view name_of(const ListValue& value) {
  constexpr std::size_t overhead = 2;  // bytes for each element, at least
  return value.bytes() + overhead * value.size() <= list_in_one_piece ? "listpack" : "quicklist";
}

std::string_view name_of(const SetValue& value) {
  const auto& members = value.members();
  bool integers = value.size() <= many_integers;
  for (std::size_t i = 0; i < value.size() && integers; ++i)
    integers = parse_integer(members.at(i).first).has_value();
  if (integers) return "intset";
  return all_short(value.size(), [&](std::size_t i) { return members.at(i).first.size() <= short_element; })
             ? "listpack"
             : "hashtable";
}

std::string_view name_of(const SortedSetValue& value) {
  const auto& members = value.members();
  return all_short(value.size(), [&](std::size_t i) { return members.at(i).first.size() <= short_element; })
             ? "listpack"
             : "skiplist";
}

std::string_view name_of(const HashValue& value) {
  const auto is_short = [&](std::size_t i) {
    const auto& field = value.fields().at(i);
    return std::max(field.first.size(), field.second.value.size()) <= short_element;
  };
  return all_short(value.size(), is_short) ? "listpack" : "hashtable";
}

std::string_view name_of(const StreamValue&) { return "stream"; }

}  // namespace

std::string_view encoding_name(const KvValue& value) {
  return std::visit(
      [](const auto& held) {
        if constexpr (requires { *held; }) {
          return name_of(*held);
        } else {
          return name_of(held);
        }
      },
      value);
}

}  // namespace keelkv
