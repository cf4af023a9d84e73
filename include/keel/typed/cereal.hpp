// A codec for a TypedApi that uses cereal (Debian: libcereal-dev; conda-forge: cereal). No other part of Keel needs that library.
//
//   struct Deposit {
//     std::string account;
//     std::int64_t amount = 0;
//     std::string note = {};
//     void serialize(auto& archive) { archive(account, amount, keel::since(2, note)); }
//   };
//
// cereal's own binary archives allocate whatever size their input names, and accept any byte as a bool. So the archives here
// check their input. Their bytes are the same on every platform, and never change: the fields follow each other without names;
// types of one byte are that byte; other integers and sizes are LEB128, with zigzag if signed; floating-point numbers are
// IEEE 754, the lowest byte first.
#pragma once

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <limits>
#include <map>
#include <new>
#include <set>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include <cereal/cereal.hpp>
#include <cereal/types/array.hpp>
#include <cereal/types/chrono.hpp>
#include <cereal/types/deque.hpp>
#include <cereal/types/list.hpp>
#include <cereal/types/map.hpp>
#include <cereal/types/optional.hpp>
#include <cereal/types/set.hpp>
#include <cereal/types/string.hpp>
#include <cereal/types/tuple.hpp>
#include <cereal/types/utility.hpp>
#include <cereal/types/variant.hpp>
#include <cereal/types/vector.hpp>

namespace keel {
namespace detail {

// Structs and containers within each other. A recursive type could otherwise exhaust the stack of every replica.
inline constexpr int max_archive_depth = 256;

// What `since` returns.
template <class T>
struct LaterField {
  std::uint32_t version;
  T* field;
  T before;
};

// What both archives count, so that all that can be written can be read.
class ArchiveLimits {
 public:
  void enter() {
    if (++depth_ > max_archive_depth) throw cereal::Exception("the value is nested too deeply");
  }
  void leave() { --depth_; }
  void add_elements(std::uint64_t count) { elements_ += count; }
  [[nodiscard]] std::uint64_t elements() const { return elements_; }

 private:
  int depth_ = 0;
  std::uint64_t elements_ = 0;  // of all containers
};

// Appends the fields up to `version`. Without `bytes`, it only finds the version that a value needs.
class ArchiveWriter : public cereal::OutputArchive<ArchiveWriter, cereal::AllowEmptyClassElision>,
                      public ArchiveLimits {
 public:
  ArchiveWriter(std::string* bytes, std::uint32_t version) : OutputArchive(this), bytes_(bytes), version_(version) {}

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
    if (bytes_ == nullptr) {
      if (*later.field == later.before) return;
      version_ = std::max(version_, later.version);
    }
    if (later.version <= version_) (*this)(*later.field);
  }
  [[nodiscard]] std::uint32_t version() const { return version_; }

 private:
  std::string* bytes_;
  std::uint32_t version_;
};

// Reads the fields up to `version` from any bytes. Throws cereal::Exception.
class ArchiveReader : public cereal::InputArchive<ArchiveReader, cereal::AllowEmptyClassElision>, public ArchiveLimits {
 public:
  ArchiveReader(std::string_view bytes, std::uint32_t version)
      : InputArchive(this), rest_(bytes), size_(bytes.size()), version_(version) {}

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
  void read_later(const LaterField<T>& later) {
    if (later.version <= version_) {
      (*this)(*later.field);
    } else {
      *later.field = later.before;
    }
  }
  [[nodiscard]] bool is_at_end() const { return rest_.empty(); }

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

template <KeelArchive Archive, class T>
void prologue(Archive& archive, const T& /*value*/) {
  static_assert(
      !requires { typename T::hasher; },
      "the order of an unordered container differs between replicas: use std::map or std::set");
  if constexpr (std::is_class_v<T>) archive.enter();
}
template <KeelArchive Archive, class T>
void epilogue(Archive& archive, const T& /*value*/) {
  if constexpr (std::is_class_v<T>) archive.leave();
}

}  // namespace detail

// Marks a field that the machine version `version` has added, at any place and depth of a command, a result or the state.
// Data of earlier versions gives it the value `before`. A command in which it has that value needs no new version.
template <class T>
[[nodiscard]] detail::LaterField<T> since(std::uint32_t version, T& field, std::type_identity_t<T> before = {}) {
  return {.version = version, .field = &field, .before = std::move(before)};
}

// Encodes numbers, enums, strings, chrono's types, ordered containers, pairs, tuples, optional, variant, expected, and structs
// with cereal's `serialize` function. Decoding creates at most one element of a container for each byte of its input.
struct CerealCodec {
  template <class T>
  [[nodiscard]] static std::uint32_t version_needed_for(const T& value) {
    detail::ArchiveWriter archive(nullptr, 1);
    archive(value);
    return archive.version();
  }

  // Throws cereal::Exception for what could not be decoded: more than 256 levels, or containers of structs without fields.
  template <class T>
  static void encode(const T& value, std::uint32_t version, std::string& bytes) {
    const std::size_t start = bytes.size();
    detail::ArchiveWriter archive(&bytes, version);
    archive(value);
    if (archive.elements() > bytes.size() - start) throw cereal::Exception("the elements of a container need a field");
  }

  // A `serialize` function may throw a std::exception to refuse a value.
  template <class T>
  [[nodiscard]] static bool decode(std::string_view bytes, std::uint32_t version, T& value) {
    try {
      detail::ArchiveReader archive(bytes, version);
      archive(value);
      return archive.is_at_end();
    } catch (const std::bad_alloc&) {
      throw;  // other replicas may have enough memory, so this must not become a reply
    } catch (const std::exception&) {
      return false;
    }
  }
};

}  // namespace keel

CEREAL_SETUP_ARCHIVE_TRAITS(keel::detail::ArchiveReader, keel::detail::ArchiveWriter)
