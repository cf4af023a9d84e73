// The functions of this file read a value twice: first with a null pointer for it, which only checks and counts, and
// then to build it.
#include "keelkv/dump/load_value.hpp"

#include <bit>
#include <cmath>
#include <limits>
#include <type_traits>

#include "core/base/try.hpp"
#include "keelkv/data/numbers.hpp"
#include "keelkv/dump/load_stream.hpp"
#include "keelkv/dump/packed_reader.hpp"
#include "keelkv/dump/rdb_format.hpp"

namespace keelkv::rdb {

namespace {

constexpr Refused bad_footer{"ERR DUMP payload version or checksum are wrong"};
constexpr Refused of_module{"ERR the payload has data of a Redis module, which keelkv cannot hold"};
constexpr Refused has_expiring_fields{
    "ERR the payload is a hash whose fields expire, which keelkv cannot hold; remove their expiry with HPERSIST"};
constexpr Refused of_unknown_type{"ERR Bad data format: keelkv does not know the type of the value"};

Parsed<void> count_string(std::string_view text, std::size_t overhead, Tally& tally) {
  if (text.size() > max_value_bytes) return string_too_long;
  return tally.add_memory(text.size() + overhead);
}

Parsed<double> score_from_text(std::string_view text, Tally& tally) {
  constexpr std::uint64_t steps_to_parse = 4;
  KEEL_TRY(tally.add_steps(steps_to_parse + text.size() / 8));
  const auto score = parse_double(text);
  if (!score) return bad_format;
  return *score;
}

// The elements of a collection that is not packed.
class PlainSource {
 public:
  PlainSource(PayloadReader& in, Type type) : in_(in), has_binary_scores_(type == Type::sorted_set_2) {}

  Parsed<Item> next() { return in_.next(); }
  Parsed<double> next_score() {
    constexpr double infinity = std::numeric_limits<double>::infinity();
    if (has_binary_scores_) {
      KEEL_ASSIGN(const std::uint64_t bits, in_.little_endian(sizeof(double)));
      return std::bit_cast<double>(bits);
    }
    KEEL_ASSIGN(const std::uint8_t size, in_.byte());
    if (size == score_nan) return bad_format;
    if (size == score_infinity || size == score_minus_infinity) return size == score_infinity ? infinity : -infinity;
    KEEL_ASSIGN(const std::string_view text, in_.bytes(size));
    return score_from_text(text, in_.tally());
  }

 private:
  PayloadReader& in_;
  bool has_binary_scores_;
};

class PackedSource {
 public:
  PackedSource(PackedReader& in, Tally& tally) : in_(in), tally_(tally) {}

  Parsed<Item> next() { return in_.next(); }
  Parsed<double> next_score() {
    KEEL_ASSIGN(Item score, in_.next());
    if (score.number()) return static_cast<double>(*score.number());
    return score_from_text(score.text(), tally_);
  }

 private:
  PackedReader& in_;
  Tally& tally_;
};

template <class T, class Source>
Parsed<void> load_element(Source source, Tally& tally, T* into) {
  KEEL_ASSIGN(Item name, source.next());
  KEEL_TRY(count_string(name.text(), T::element_overhead, tally));
  bool is_new = true;
  if constexpr (std::is_same_v<T, ListValue>) {
    if (into != nullptr) into->push_back(ListValue::Element(name.text()));
  } else if constexpr (std::is_same_v<T, SetValue>) {
    if (into != nullptr) is_new = into->add(name.text());
  } else if constexpr (std::is_same_v<T, HashValue>) {
    KEEL_ASSIGN(Item value, source.next());
    KEEL_TRY(count_string(value.text(), 0, tally));
    if (into != nullptr) is_new = into->set(name.text(), value.text());
  } else {
    KEEL_ASSIGN(const double score, source.next_score());
    if (std::isnan(score)) return bad_format;
    KEEL_TRY(tally.add_memory(sizeof(score)));
    if (into != nullptr) is_new = into->set(name.text(), score);
  }
  if (!is_new) return bad_format;
  return {};
}

// Each element takes at least a byte, so a count that lies ends at the end of the payload.
template <class T>
Parsed<void> load_plain(PayloadReader& in, Type type, T* into) {
  KEEL_ASSIGN(const std::uint64_t count, in.length());
  for (std::uint64_t i = 0; i < count; ++i)
    KEEL_TRY(load_element(PlainSource(in, type), in.tally(), into));
  return {};
}

template <class T>
Parsed<void> load_packed(PayloadReader& in, Packing packing, T* into) {
  KEEL_ASSIGN(Item pack, in.next());
  KEEL_ASSIGN(PackedReader items, PackedReader::open(packing, pack.text(), in.tally()));
  while (!items.at_end())
    KEEL_TRY(load_element(PackedSource(items, in.tally()), in.tally(), into));
  return items.close();
}

Parsed<void> load_quicklist(PayloadReader& in, Type type, ListValue* into) {
  constexpr std::uint64_t plain_node = 1;
  constexpr std::uint64_t packed_node = 2;
  const bool has_ziplists = type == Type::list_quicklist;
  KEEL_ASSIGN(const std::uint64_t nodes, in.length());
  for (std::uint64_t i = 0; i < nodes; ++i) {
    KEEL_ASSIGN(const std::uint64_t kind, has_ziplists ? Parsed<std::uint64_t>(packed_node) : in.length());
    if (kind != plain_node && kind != packed_node) return bad_format;
    KEEL_TRY(kind == plain_node ? load_element(PlainSource(in, type), in.tally(), into)
                                : load_packed(in, has_ziplists ? Packing::ziplist : Packing::listpack, into));
  }
  return {};
}

Parsed<void> load_string(PayloadReader& in, StringValue* into) {
  KEEL_ASSIGN(Item string, in.next());
  KEEL_TRY(count_string(string.text(), 0, in.tally()));
  if (into != nullptr) into->assign(string.text());
  return {};
}

// Makes `value` an empty T, unless it is null.
template <class T>
T* begin_value(KvValue* value) {
  if (value == nullptr) return nullptr;
  *value = empty_value<T>();
  return value_as<T>(*value);
}

Parsed<void> load_collection(PayloadReader& in, Type type, KvValue* value) {
  switch (type) {
    case Type::list: return load_plain(in, type, begin_value<ListValue>(value));
    case Type::list_ziplist: return load_packed(in, Packing::ziplist, begin_value<ListValue>(value));
    case Type::list_quicklist:
    case Type::list_quicklist_2: return load_quicklist(in, type, begin_value<ListValue>(value));
    case Type::set: return load_plain(in, type, begin_value<SetValue>(value));
    case Type::set_intset: return load_packed(in, Packing::intset, begin_value<SetValue>(value));
    case Type::set_listpack: return load_packed(in, Packing::listpack, begin_value<SetValue>(value));
    case Type::sorted_set:
    case Type::sorted_set_2: return load_plain(in, type, begin_value<SortedSetValue>(value));
    case Type::sorted_set_ziplist: return load_packed(in, Packing::ziplist, begin_value<SortedSetValue>(value));
    case Type::sorted_set_listpack: return load_packed(in, Packing::listpack, begin_value<SortedSetValue>(value));
    case Type::hash: return load_plain(in, type, begin_value<HashValue>(value));
    case Type::hash_ziplist: return load_packed(in, Packing::ziplist, begin_value<HashValue>(value));
    case Type::hash_listpack: return load_packed(in, Packing::listpack, begin_value<HashValue>(value));
    default: return of_unknown_type;
  }
}

bool is_stream(Type type, std::uint64_t version) {
  if (type == Type::stream_4 || type == Type::stream_5) return version != version_of_valkey_9;
  return type == Type::stream || type == Type::stream_2 || type == Type::stream_3;
}

// A payload without its version and checksum.
struct Body {
  std::string_view bytes;
  std::uint64_t version = 0;
};

Parsed<Body> body_of(std::string_view payload) {
  if (payload.size() <= version_bytes + checksum_bytes) return bad_footer;
  ByteReader in(payload);
  KEEL_ASSIGN(const std::string_view bytes, in.bytes(payload.size() - version_bytes - checksum_bytes));
  KEEL_ASSIGN(const std::uint64_t version, in.little_endian(version_bytes));
  KEEL_ASSIGN(const std::uint64_t checksum, in.little_endian(checksum_bytes));
  if (version > newest_version_of_redis && version != version_of_valkey_9) return bad_footer;
  if (checksum != checksum_of(payload.substr(0, payload.size() - checksum_bytes))) return bad_footer;
  return Body{bytes, version};
}

Parsed<void> load_body(const Body& body, Tally& tally, KvValue* value) {
  PayloadReader in(body.bytes, tally);
  KEEL_ASSIGN(const std::uint8_t first, in.byte());
  const auto type = static_cast<Type>(first);
  if (type == Type::early_module || type == Type::module_value || type == Type::module_metadata) return of_module;
  if (type >= Type::expiring_fields_first && type <= Type::expiring_fields_last) return has_expiring_fields;
  if (type == Type::string) {
    KEEL_TRY(load_string(in, begin_value<StringValue>(value)));
  } else if (is_stream(type, body.version)) {
    KEEL_TRY(load_stream(in, type, begin_value<StreamValue>(value)));
  } else {
    KEEL_TRY(load_collection(in, type, value));
    if (tally.memory() == 0) return bad_format;  // it has no elements
  }
  if (in.left() > 0) return bad_format;
  return {};
}

}  // namespace

// The payload is read up to six times: for each estimate of a transaction or script, and twice to load it.
CostEstimate cost_of_loading(std::string_view payload) {
  constexpr std::uint64_t readings = 6;
  constexpr std::uint64_t checked_in_a_step = 8;  // bytes
  constexpr std::uint64_t built_in_a_step = 8;    // bytes of memory
  Tally tally;
  const Parsed<Body> body = body_of(payload);
  const bool is_valid = body && load_body(*body, tally, nullptr);
  return {.growth = is_valid ? tally.memory() : 0,
          .steps = readings * (payload.size() / checked_in_a_step + tally.steps()) + tally.memory() / built_in_a_step};
}

Parsed<KvValue> load_value(std::string_view payload, const std::function<void()>& on_element) {
  KEEL_ASSIGN(const Body body, body_of(payload));
  Tally checking(on_element);
  KEEL_TRY(load_body(body, checking, nullptr));
  Tally building(on_element);
  KvValue value;
  KEEL_TRY(load_body(body, building, &value));
  return value;
}

}  // namespace keelkv::rdb
