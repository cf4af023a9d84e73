#include "keelkv/data/kv_value.hpp"

#include <array>

namespace keelkv {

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

// Memory for an element in addition to its bytes, as measured with glibc and libstdc++ on a 64-bit machine. These
// numbers must never change: they decide which writes are refused, and all nodes must refuse the same ones, whatever
// build they run.
constexpr std::size_t collection_overhead = 300;
constexpr std::size_t overhead_of(const ListValue&) { return 48; }
constexpr std::size_t overhead_of(const SetValue&) { return 120; }
constexpr std::size_t overhead_of(const HashValue&) { return 160; }
constexpr std::size_t overhead_of(const SortedSetValue&) { return 200; }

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

}  // namespace

std::string_view type_name(const KvValue& value) {
  static constexpr std::array<std::string_view, std::variant_size_v<KvValue>> names = {"string", "list", "set", "zset",
                                                                                       "hash"};
  return names[value.index()];
}

std::uint64_t hash_of(const KvValue& value) {
  return mix(with_contents(value, [](const auto& contents) { return contents.hash(); }) + value.index());
}

std::size_t memory_of(const KvValue& value) {
  return with_contents(value, [](const auto& contents) {
    if constexpr (requires { contents.size(); }) {
      return collection_overhead + contents.bytes() + contents.size() * overhead_of(contents);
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

}  // namespace keelkv
