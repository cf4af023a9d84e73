// A codec for a TypedApi that uses cereal (Debian: libcereal-dev; conda-forge: cereal). No other part of Keel needs
// that library.
//
//   struct Deposit {  // a plain struct needs no function
//     std::string account;
//     std::int64_t amount = 0;
//   };
//   struct Deposit {  // in a later release
//     std::string account;
//     std::int64_t amount = 0;
//     std::string note = {};
//     void serialize(auto& archive) { archive(account, amount, keel::since(2, note)); }
//   };
//
// cereal's own binary archives allocate whatever size their input names, and accept any byte as a bool. So the archives
// here check their input. Their bytes are the same on every platform, and never change: the fields follow each other
// without names; types of one byte are that byte; other integers and sizes are LEB128, with zigzag if signed;
// floating-point numbers are IEEE 754, the lowest byte first. The exception is wchar_t, which is signed on x86-64 but
// not on arm64: use char32_t.
#pragma once

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <expected>
#include <limits>
#include <list>
#include <map>
#include <memory>
#include <new>
#include <queue>
#include <set>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include <cereal/cereal.hpp>
#include <cereal/types/array.hpp>
#include <cereal/types/chrono.hpp>
#include <cereal/types/deque.hpp>
#include <cereal/types/list.hpp>
#include <cereal/types/map.hpp>
#include <cereal/types/optional.hpp>
#include <cereal/types/queue.hpp>
#include <cereal/types/set.hpp>
#include <cereal/types/string.hpp>
#include <cereal/types/tuple.hpp>
#include <cereal/types/utility.hpp>
#include <cereal/types/variant.hpp>
#include <cereal/types/vector.hpp>

#include "keel/typed/cereal_entries.hpp"
#include "keel/typed/cereal_plain.hpp"
#include "keel/typed/cereal_schema.hpp"
#include "keel/typed/snapshot_draft.hpp"

namespace keel {
namespace detail {

struct ArchiveRules {
  // Of structs and containers within each other. A recursive type could otherwise exhaust the stack of every replica.
  int max_depth;
  // Whether two shared_ptrs may lead to one object. cereal does not check that both have the same type.
  bool shares_objects;
};
inline constexpr ArchiveRules rules_for_calls{.max_depth = 256, .shares_objects = false};
// Deeper, so that the state and a result can hold whatever a command brings.
inline constexpr ArchiveRules rules_for_state{.max_depth = 1024, .shares_objects = true};

// What `since` returns.
template <class T>
struct LaterField {
  std::uint32_t version;
  T* field;
  T before;
};

// What `not_stored` returns.
template <class T>
struct UnstoredMember {
  void serialize(auto& /*archive*/) {}

  const T* member;
};

// A wrapper adds no level, or a release that has added a field would refuse a command that the others accept.
template <class T>
inline constexpr bool is_level = std::is_class_v<T>;
template <class T>
inline constexpr bool is_level<LaterField<T>> = false;
template <class T>
inline constexpr bool is_level<UnstoredMember<T>> = false;
template <class T>
inline constexpr bool is_level<cereal::NameValuePair<T>> = false;
template <class T>
inline constexpr bool is_level<cereal::SizeTag<T>> = false;
template <class T>
inline constexpr bool is_level<cereal::BinaryData<T>> = false;

// What both archives count, so that all that can be written can be read.
class ArchiveLimits {
 public:
  explicit ArchiveLimits(ArchiveRules rules) : rules_(rules) {}

  [[nodiscard]] const ArchiveRules& rules() const { return rules_; }
  void enter() {
    if (++depth_ > rules_.max_depth) throw cereal::Exception("the value is nested too deeply");
  }
  void leave() { --depth_; }
  void add_elements(std::uint64_t count) { elements_ += count; }
  [[nodiscard]] std::uint64_t elements() const { return elements_; }

 private:
  ArchiveRules rules_;
  int depth_ = 0;
  std::uint64_t elements_ = 0;  // of all containers
};

// Appends the fields up to `version`. Without `bytes`, it only finds the version that a value needs.
class ArchiveWriter : public cereal::OutputArchive<ArchiveWriter, cereal::AllowEmptyClassElision>,
                      public ArchiveLimits {
 public:
  ArchiveWriter(std::string* bytes, std::uint32_t version, ArchiveRules rules)
      : OutputArchive(this), ArchiveLimits(rules), bytes_(bytes), version_(version) {}

  // Replaces cereal's operator, to give a short error for a type that cannot be stored.
  template <class... Values>
  // NOLINTNEXTLINE(bugprone-derived-method-shadowing-base-method)
  [[gnu::always_inline]] ArchiveWriter& operator()(Values&&... values) {
    if constexpr ((is_storable<std::remove_cvref_t<Values>> && ...))
      return OutputArchive::operator()(static_cast<Values&&>(values)...);
    return *this;
  }

  // Appends `value` to a draft, and finds the version that it needs in the same pass. `limits` has the value's depth.
  template <class T>
  static void draft(const T& value, ArchiveLimits limits, SnapshotDraft& into,
                    const std::shared_ptr<DraftTotals>& totals) {
    Drafting drafting{into, totals};
    ArchiveWriter archive(&into.tail().bytes, totals->version_needed, limits.rules());
    static_cast<ArchiveLimits&>(archive) = limits;
    archive.drafting_ = &drafting;
    archive(value);
    totals->version_needed = std::max(totals->version_needed, archive.version());
    totals->elements += archive.elements() - limits.elements();
  }

  void write(const void* data, std::size_t size) {
    if (bytes_ != nullptr && size > 0) bytes_->append(static_cast<const char*>(data), size);
  }
  void write_byte(std::uint64_t byte) {
    if (bytes_ != nullptr) bytes_->push_back(static_cast<char>(byte));
  }
  void write_number(std::uint64_t number) {
    for (; number >= 0x80; number >>= 7)
      write_byte(number | 0x80);
    write_byte(number);
  }

  template <class T>
  void write_later(const LaterField<T>& later) {
    if (bytes_ == nullptr && later.version > version_ && !is_same(*later.field, later.before)) version_ = later.version;
    if (later.version <= version_) {
      (*this)(*later.field);
    } else if (drafting_ != nullptr) {
      draft_later(later);
    }
  }
  [[nodiscard]] std::uint32_t version() const { return version_; }

  template <class Map>
  void write_map(const Map& map) {
    (*this)(cereal::make_size_tag(static_cast<cereal::size_type>(map.size())));
    if (drafting_ != nullptr && !drafting_->is_tentative) {
      const ArchiveLimits& limits = *this;
      map.freeze_into(drafting_->draft, [limits, totals = drafting_->totals](const auto& entry, SnapshotDraft& into) {
        ArchiveWriter::draft(cereal::make_map_item(entry.first, entry.second), limits, into, totals);
      });
      bytes_ = &drafting_->draft.tail().bytes;
    } else if (map.size() <= max_map_size_) {
      for (const auto& [key, value] : map)
        (*this)(cereal::make_map_item(key, value));
    }
  }

  // `signs` gets those of the alternatives that the value's variants hold.
  void collect_signs(std::set<std::string>& signs) { signs_ = &signs; }
  template <class Variant>
  void note_alternative(const Variant& value) {
    if (signs_ != nullptr) signs_->insert(sign_of_alternative<Variant>(value.index()));
  }

  // Replaces cereal's function. The highest bit says that the object follows, and 0 is the null pointer.
  // NOLINTNEXTLINE(readability-identifier-naming,bugprone-derived-method-shadowing-base-method)
  std::uint32_t registerSharedPointer(const std::shared_ptr<const void>& pointer) {
    if (pointer && drafting_ != nullptr && drafting_->is_tentative)
      throw cereal::Exception("the numbers of later pointers depend on whether this one is left out");
    return rules().shares_objects || !pointer ? OutputArchive::registerSharedPointer(pointer) : 0x8000'0001;
  }

 private:
  struct Drafting {
    SnapshotDraft& draft;
    const std::shared_ptr<DraftTotals>& totals;
    bool is_tentative = false;  // within a TentativeField
  };

  template <class T>
  void draft_later(const LaterField<T>& later) {
    if (!drafting_->is_tentative && !is_same(*later.field, later.before)) {
      version_ = later.version;
      (*this)(*later.field);
    } else if (later.version <= drafting_->totals->newest_version) {
      std::vector<TentativeField>& fields = drafting_->draft.tail().tentative;
      const std::size_t position = fields.size();
      fields.push_back({.offset = bytes_->size(), .size = 0, .version = later.version});
      const ArchiveLimits limits = *this;
      const bool was_tentative = std::exchange(drafting_->is_tentative, true);
      (*this)(*later.field);
      drafting_->is_tentative = was_tentative;
      static_cast<ArchiveLimits&>(*this) = limits;  // elements that may be left out do not count
      fields[position].size = bytes_->size() - fields[position].offset;
    }
  }

  // Not with `==`, which may look at only an id, and is wrong for -0.0 and NaN.
  template <class T>
  [[nodiscard]] bool is_same(const T& left, const T& right) const {
    if constexpr (std::is_integral_v<T> || std::is_same_v<T, std::string>) {
      return left == right;
    } else {
      const auto bytes_of = [this](const T& value, std::size_t max_map_size) {
        std::string bytes;
        ArchiveWriter archive(&bytes, std::numeric_limits<std::uint32_t>::max(), rules());
        archive.max_map_size_ = max_map_size;
        archive(value);
        return bytes;
      };
      try {
        const std::string expected = bytes_of(right, max_map_size_);
        return bytes_of(left, expected.size()) == expected;
      } catch (const cereal::Exception&) {
        return false;  // a pointer may lead to a long chain, which is flat in the whole state
      }
    }
  }

  std::string* bytes_;
  std::uint32_t version_;
  std::set<std::string>* signs_ = nullptr;
  Drafting* drafting_ = nullptr;
  // For `is_same`: a larger SnapshotMap differs in its size already, so its entries are left out.
  std::size_t max_map_size_ = std::numeric_limits<std::size_t>::max();
};

// Reads the fields up to `version` from any bytes. Throws cereal::Exception.
class ArchiveReader : public cereal::InputArchive<ArchiveReader, cereal::AllowEmptyClassElision>, public ArchiveLimits {
 public:
  ArchiveReader(std::string_view bytes, std::uint32_t version, ArchiveRules rules)
      : InputArchive(this), ArchiveLimits(rules), rest_(bytes), size_(bytes.size()), version_(version) {}

  // Replaces cereal's operator, to give a short error for a type that cannot be stored.
  template <class... Values>
  // NOLINTNEXTLINE(bugprone-derived-method-shadowing-base-method)
  [[gnu::always_inline]] ArchiveReader& operator()(Values&&... values) {
    if constexpr ((is_storable<std::remove_cvref_t<Values>> && ...))
      return InputArchive::operator()(static_cast<Values&&>(values)...);
    return *this;
  }

  void read(void* data, std::size_t size) {
    if (size > rest_.size()) throw cereal::Exception("the data ends too early");
    rest_.remove_prefix(rest_.copy(static_cast<char*>(data), size));
  }
  std::uint8_t read_byte() {
    std::uint8_t byte = 0;
    read(&byte, 1);
    return byte;
  }
  std::uint64_t read_number() {
    std::uint64_t number = 0;
    for (int shift = 0;; shift += 7) {
      const std::uint64_t byte = read_byte();
      if (shift == 63 && byte > 1) throw cereal::Exception("the number is too large");
      number |= (byte & 0x7f) << shift;
      if (byte < 0x80) return number;
    }
  }
  // Each element has a byte of its own, so all containers together cannot have more elements than the input has bytes.
  std::uint64_t read_size() {
    const std::uint64_t size = read_number();
    if (size > size_ - elements()) throw cereal::Exception("a container is larger than the data");
    add_elements(size);
    return size;
  }

  template <class T>
  void read_later(LaterField<T>& later) {
    if (later.version <= version_) {
      (*this)(*later.field);
    } else {
      *later.field = std::move(later.before);
    }
  }
  [[nodiscard]] bool is_at_end() const { return rest_.empty(); }

  // Replaces cereal's function.
  // NOLINTNEXTLINE(readability-identifier-naming,bugprone-derived-method-shadowing-base-method)
  std::shared_ptr<void> getSharedPointer(std::uint32_t id) {
    if (id != 0 && !rules().shares_objects) throw cereal::Exception("two pointers lead to one object");
    return InputArchive::getSharedPointer(id);
  }

 private:
  std::string_view rest_;
  std::size_t size_;
  std::uint32_t version_;
};

// cereal finds the following functions through the namespace of the archives.

template <class T>
concept ArchivedNumber = std::is_arithmetic_v<T> && sizeof(T) <= sizeof(std::uint64_t);
template <class T>
using BitsOf = std::conditional_t<sizeof(T) == sizeof(std::uint32_t), std::uint32_t, std::uint64_t>;
template <class T, class Element = std::remove_cv_t<std::remove_pointer_t<std::decay_t<T>>>>
concept ArchivedBytes = sizeof(Element) == 1 && !std::is_same_v<Element, bool>;
template <class Archive>
concept KeelArchive = std::is_same_v<Archive, ArchiveWriter> || std::is_same_v<Archive, ArchiveReader>;

template <ArchivedNumber T>
void save(ArchiveWriter& archive, const T& value) {
  if constexpr (std::is_floating_point_v<T>) {
    // The sign of a computed NaN depends on the processor.
    const auto bits = std::bit_cast<BitsOf<T>>(std::isnan(value) ? std::numeric_limits<T>::quiet_NaN() : value);
    for (std::size_t place = 0; place < sizeof(T); ++place)
      archive.write_byte(bits >> (8 * place));
  } else if constexpr (sizeof(T) == 1) {
    archive.write_byte(static_cast<std::uint8_t>(value));
  } else if constexpr (std::is_signed_v<T>) {
    const std::uint64_t doubled = static_cast<std::uint64_t>(value) << 1;
    archive.write_number(value < 0 ? ~doubled : doubled);
  } else {
    archive.write_number(value);
  }
}

template <ArchivedNumber T>
void load(ArchiveReader& archive, T& value) {
  if constexpr (std::is_floating_point_v<T>) {
    BitsOf<T> bits = 0;
    for (std::size_t place = 0; place < sizeof(T); ++place)
      bits |= BitsOf<T>{archive.read_byte()} << (8 * place);
    value = std::bit_cast<T>(bits);
  } else if constexpr (sizeof(T) == 1) {
    const std::uint8_t byte = archive.read_byte();
    if (std::is_same_v<T, bool> && byte > 1) throw cereal::Exception("invalid bool");
    value = static_cast<T>(byte);
  } else {
    const std::uint64_t number = archive.read_number();
    if (number > std::numeric_limits<std::make_unsigned_t<T>>::max())
      throw cereal::Exception("the number is too large");
    value = static_cast<T>(std::is_signed_v<T> ? (number >> 1) ^ (0 - (number & 1)) : number);
  }
}

template <ArchivedBytes T>
void save(ArchiveWriter& archive, const cereal::BinaryData<T>& bytes) {
  archive.write(bytes.data, bytes.size);
}
template <ArchivedBytes T>
void load(ArchiveReader& archive, cereal::BinaryData<T>& bytes) {
  archive.read(bytes.data, bytes.size);
}

template <class T>
void save(ArchiveWriter& archive, const cereal::SizeTag<T>& tag) {
  archive.add_elements(tag.size);
  archive.write_number(tag.size);
}
template <class T>
void load(ArchiveReader& archive, cereal::SizeTag<T>& tag) {
  tag.size = archive.read_size();
}

template <class T>
void save(ArchiveWriter& archive, const LaterField<T>& later) {
  archive.write_later(later);
}
template <class T>
void load(ArchiveReader& archive, LaterField<T>& later) {
  archive.read_later(later);
}

template <class T, class E>
void save(ArchiveWriter& archive, const std::expected<T, E>& value) {
  archive(value.has_value());
  if (!value) {
    archive(value.error());
  } else if constexpr (!std::is_void_v<T>) {
    archive(*value);
  }
}
template <class T, class E>
void load(ArchiveReader& archive, std::expected<T, E>& value) {
  bool has_value = false;
  archive(has_value);
  value = has_value ? std::expected<T, E>() : std::expected<T, E>(std::unexpect);
  if (!has_value) {
    archive(value.error());
  } else if constexpr (!std::is_void_v<T>) {
    archive(*value);
  }
}

template <class Key, class Value, class Less>
void save(ArchiveWriter& archive, const SnapshotMap<Key, Value, Less>& map) {
  [[maybe_unused]] const auto must_compile = &EntryCheck::check<std::pair<const Key, Value>>;
  archive.write_map(map);
}

// cereal would create all elements before it reads one, so a wrong size would cost that many times `sizeof(T)`. It
// would also load into the old elements, which keep the members that are not archived.
template <class Sequence>
void load_sequence(ArchiveReader& archive, Sequence& items) {
  items.clear();
  for (std::uint64_t left = archive.read_size(); left > 0; --left)
    archive(items.emplace_back());
}
template <class T, class Allocator>
  requires std::is_class_v<T>
void load(ArchiveReader& archive, std::vector<T, Allocator>& items) {
  load_sequence(archive, items);
}
template <class T, class Allocator>
void load(ArchiveReader& archive, std::deque<T, Allocator>& items) {
  load_sequence(archive, items);
}
template <class T, class Allocator>
void load(ArchiveReader& archive, std::list<T, Allocator>& items) {
  load_sequence(archive, items);
}

// cereal would build the heap again, which changes the order of equal elements.
template <class T, class Container, class Less>
void load(ArchiveReader& archive, std::priority_queue<T, Container, Less>& queue) {
  struct Opened : std::priority_queue<T, Container, Less> {
    void read(ArchiveReader& from) { from(this->comp, this->c); }
  } opened;
  opened.read(archive);
  queue.swap(opened);
}

// cereal would load equal keys in reverse order, so a replica would differ from the others after a restart.
template <class Key, class Value, class Less, class Allocator>
void load(ArchiveReader& archive, std::multimap<Key, Value, Less, Allocator>& map) {
  map.clear();
  for (std::uint64_t left = archive.read_size(); left > 0; --left) {
    std::pair<Key, Value> item;
    archive(cereal::make_map_item(item.first, item.second));
    map.emplace_hint(map.end(), std::move(item));
  }
}
template <class Key, class Less, class Allocator>
void load(ArchiveReader& archive, std::multiset<Key, Less, Allocator>& set) {
  set.clear();
  for (std::uint64_t left = archive.read_size(); left > 0; --left) {
    Key key;
    archive(key);
    set.emplace_hint(set.end(), std::move(key));
  }
}

template <KeelArchive Archive, class T>
void serialize(Archive& archive, cereal::NameValuePair<T>& named) {
  archive(named.value);
}

template <class T>
concept HasClassVersion = cereal::traits::has_member_versioned_serialize<T, ArchiveWriter>::value ||
                          cereal::traits::has_non_member_versioned_serialize<T, ArchiveWriter>::value ||
                          cereal::traits::has_member_versioned_save<T, ArchiveWriter>::value ||
                          cereal::traits::has_non_member_versioned_save<T, ArchiveWriter>::value;

template <KeelArchive Archive, class T>
void prologue(Archive& archive, [[maybe_unused]] const T& value) {
  static_assert(
      !requires { typename T::hasher; },
      "the order of an unordered container differs between replicas: use std::map or std::set");
  static_assert(!HasClassVersion<T>,
                "the cluster cannot see cereal's versions of classes: remove that parameter, and use keel::since");
  if constexpr (is_level<T>) archive.enter();
  if constexpr (is_instance_of<T, std::variant> && std::is_same_v<Archive, ArchiveWriter>)
    archive.note_alternative(value);
}
template <KeelArchive Archive, class T>
void epilogue(Archive& archive, const T& /*value*/) {
  if constexpr (is_level<T>) archive.leave();
}

// Without the fields that later versions have added within it.
template <class T>
std::string encode_default(const LaterField<T>& later) {
  std::string bytes;
  ArchiveWriter(&bytes, later.version, rules_for_state)(later.before);
  return bytes;
}

// See CerealCodec.
template <ArchiveRules Rules>
struct CerealCodecWith {
  template <class T>
  static void describe(std::type_identity<T> /*type*/, SchemaValue& into) {
    Describer(Reach::last_call).describe_type<T>(into);
  }
  // For a type that no schema records, and that is only searched for slips.
  template <class T>
  static void inspect(std::type_identity<T> /*type*/, SchemaValue& into) {
    Describer(Reach::first_call).describe_type<T>(into);
  }
  template <class T>
  static void describe_value(const T& value, SchemaValue& into) {
    Describer(Reach::last_call).describe(value, Origin::real, into);
  }

  template <class T>
  [[nodiscard]] static bool has_sign(const T& value, std::string_view sign) {
    std::set<std::string> signs;
    ArchiveWriter archive(nullptr, std::numeric_limits<std::uint32_t>::max(), Rules);
    archive.collect_signs(signs);
    archive(value);
    return signs.contains(std::string(sign));
  }

  template <class T>
  [[nodiscard]] static std::uint32_t version_needed_for(const T& value) {
    ArchiveWriter archive(nullptr, 1, Rules);
    archive(value);
    return archive.version();
  }

  template <class T>
  static void encode(const T& value, std::uint32_t version, std::string& bytes) {
    const std::size_t start = bytes.size();
    ArchiveWriter archive(&bytes, version, Rules);
    archive(value);
    if (archive.elements() > bytes.size() - start) throw cereal::Exception("the elements of a container need a field");
  }

  template <class T>
  [[nodiscard]] static bool decode(std::string_view bytes, std::uint32_t version, T& value) {
    try {
      ArchiveReader archive(bytes, version, Rules);
      archive(value);
      return archive.is_at_end();
    } catch (const std::bad_alloc&) {
      throw;  // other replicas may have enough memory, so this must not become a reply
    } catch (const std::exception&) {
      return false;
    }
  }
};

}  // namespace detail

// Marks a field that the machine version `version` has added, at any place and depth of a command, a result or the
// state. Data of earlier versions gives it the value `before`, which must equal the member's initializer. A command in
// which it has that value needs no new version.
template <class T>
[[nodiscard]] detail::LaterField<T> since(std::uint32_t version, T& field, std::type_identity_t<T> before = {}) {
  return {.version = version, .field = &field, .before = std::move(before)};
}

// Marks a member, such as a cache, that `serialize` leaves out on purpose: `archive(items, keel::not_stored(index))`.
// Without the mark, a node warns about the struct when it starts. A load does not change the member, so rebuild it.
template <class T>
[[nodiscard]] detail::UnstoredMember<T> not_stored(const T& member) {
  return {.member = std::addressof(member)};
}

// Encodes numbers, enums, strings, chrono's types, ordered containers, pairs, tuples, optional, variant, expected,
// Keel's ids and indexes, plain structs, and classes with cereal's `serialize` function. A plain struct has only public
// members, and no constructor, base class, C array or bit-field. Its bytes are those of a `serialize` that lists the
// members in their order. Decoding creates at most one element of a container for each byte of its input.
//
// Encoding throws cereal::Exception for what could not be decoded: containers of structs without fields, and more than
// 1,024 levels, or 256 in a command or a query. A `serialize` function may throw a std::exception to refuse a value.
struct CerealCodec : detail::CerealCodecWith<detail::rules_for_state> {
  using ForCalls = detail::CerealCodecWith<detail::rules_for_calls>;
};

namespace detail {

template <>
struct Drafter<CerealCodec> {
  template <class T>
  static void write(const T& state, SnapshotDraft& draft, const std::shared_ptr<DraftTotals>& totals) {
    ArchiveWriter::draft(state, ArchiveLimits(rules_for_state), draft, totals);
  }
};

}  // namespace detail
}  // namespace keel

CEREAL_SETUP_ARCHIVE_TRAITS(keel::detail::ArchiveReader, keel::detail::ArchiveWriter)
