#include "runtime/machine/default_release.hpp"

#include <elf.h>
#include <link.h>

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <span>
#include <string_view>

namespace keel {
namespace {

// The executable or a shared object, as the loader has mapped it.
struct LoadedObject {
  std::uintptr_t base = 0;
  std::span<const ElfW(Phdr)> segments;
  std::uint64_t unloads = 0;  // in this process so far. After one, another object may have the same address

  [[nodiscard]] std::string_view bytes_of(const ElfW(Phdr) & segment) const {
    return {std::bit_cast<const char*>(base + segment.p_vaddr), segment.p_filesz};
  }
  [[nodiscard]] bool contains(const void* address, unsigned flags) const {
    return std::ranges::any_of(segments, [&](const auto& segment) {
      return segment.p_type == PT_LOAD && (segment.p_flags & flags) == flags &&
             std::bit_cast<std::uintptr_t>(address) - base - segment.p_vaddr < segment.p_memsz;
    });
  }
};

struct KnownCode {
  std::mutex mutex;
  std::map<const StateMachine*, const void*> declared;
  std::map<std::uintptr_t, std::uint64_t> hashes;  // by LoadedObject::base
  std::uint64_t unloads = 0;                       // when `hashes` were computed
};

KnownCode& known_code() {
  static KnownCode& known = *new KnownCode;  // never destroyed, because a static machine may outlive it
  return known;
}

template <class Predicate>
std::optional<LoadedObject> find_object(Predicate is_wanted) {
  std::optional<LoadedObject> found;
  auto visit = [&](const dl_phdr_info& info) {
    const LoadedObject object{info.dlpi_addr, {info.dlpi_phdr, info.dlpi_phnum}, info.dlpi_subs};
    if (is_wanted(object)) found = object;
    return found ? 1 : 0;
  };
  dl_iterate_phdr(
      [](dl_phdr_info* info, std::size_t, void* each) { return (*static_cast<decltype(visit)*>(each))(*info); },
      &visit);
  return found;
}

std::optional<LoadedObject> object_at(const void* address, unsigned flags = 0) {
  return find_object([&](const LoadedObject& object) { return object.contains(address, flags); });
}

std::string_view build_id_in(std::string_view notes, std::size_t alignment) {
  const auto aligned = [alignment](std::size_t offset) { return (offset + alignment - 1) / alignment * alignment; };
  for (ElfW(Nhdr) note; notes.size() >= sizeof note;) {
    std::memcpy(&note, notes.data(), sizeof note);
    const std::size_t value_at = std::min(aligned(sizeof note + note.n_namesz), notes.size());
    if (note.n_type == NT_GNU_BUILD_ID && notes.substr(sizeof note).starts_with("GNU"))
      return notes.substr(value_at, note.n_descsz);
    notes.remove_prefix(std::min(aligned(value_at + note.n_descsz), notes.size()));
  }
  return {};
}

// FNV-1a over the read-only segments, which no relocation changes. They include a sanitizer's gaps between constants.
[[gnu::no_sanitize_address]] std::uint64_t hash_of_segments(const LoadedObject& object) {
  std::uint64_t hash = 0xcbf29ce484222325;
  for (const auto& segment : object.segments) {
    if (segment.p_type != PT_LOAD || (segment.p_flags & (PF_R | PF_W)) != PF_R) continue;
    std::string_view bytes = object.bytes_of(segment);
    if (segment.p_offset == 0) bytes.remove_prefix(std::min(sizeof(ElfW(Ehdr)), bytes.size()));  // `strip` changes it
    for (const char byte : bytes)
      hash = (hash ^ static_cast<unsigned char>(byte)) * 0x100000001b3;
  }
  return hash;
}

std::string id_of(const LoadedObject& object) {
  for (const auto& segment : object.segments) {
    if (segment.p_type != PT_NOTE) continue;
    const std::string_view id = build_id_in(object.bytes_of(segment), std::max<std::size_t>(segment.p_align, 4));
    if (!id.empty()) return std::string(id);
  }
  KnownCode& known = known_code();
  const std::scoped_lock lock(known.mutex);
  if (known.unloads != object.unloads) known.hashes.clear();
  known.unloads = object.unloads;
  const auto [entry, is_new] = known.hashes.try_emplace(object.base);
  if (is_new) entry->second = hash_of_segments(object);
  return std::to_string(entry->second);
}

// The table alone is not enough: the linker may copy it into the executable, and a base class may be elsewhere.
// In the Itanium ABI an object begins with the address of its table, and no address of code follows the last entry.
// This needs no RTTI, which the user's program may lack.
[[gnu::no_sanitize_address]] void add_virtual_functions(const StateMachine& machine,
                                                        std::vector<const void*>& addresses) {
  const void* const* entry = nullptr;
  std::memcpy(static_cast<void*>(&entry), static_cast<const void*>(&machine), sizeof entry);
  addresses.push_back(static_cast<const void*>(entry));
  const auto home = object_at(addresses.back());
  for (; home && home->contains(static_cast<const void*>(entry), PF_R); ++entry) {
    const void* const function = *entry;
    if (home->contains(function, PF_X)) continue;
    if (!object_at(function, PF_X)) return;
    addresses.push_back(function);
  }
}

}  // namespace

std::string release_of_code(const std::vector<const void*>& addresses) {
  std::set<std::string> ids;  // sorted, because the order of addresses differs between processes
  if (const auto executable = find_object([](const LoadedObject&) { return true; })) ids.insert(id_of(*executable));
  for (const void* address : addresses) {
    if (const auto object = object_at(address)) ids.insert(id_of(*object));
  }
  std::string name;
  for (const std::string& id : ids)
    name += id;
  return name;
}

std::string default_release(const StateMachine& machine) {
  // `machine_traits` is not const, but changes nothing.
  const detail::MachineParts parts = const_cast<StateMachine&>(machine).machine_traits().parts;
  std::vector<const StateMachine*> machines = parts.wrapped;
  machines.push_back(&machine);
  std::vector<const void*> addresses;
  for (const StateMachine* each : machines) {
    add_virtual_functions(*each, addresses);
    KnownCode& known = known_code();
    const std::scoped_lock lock(known.mutex);
    if (const auto found = known.declared.find(each); found != known.declared.end()) addresses.push_back(found->second);
  }
  return release_of_code(addresses);
}

void declare_code(const StateMachine& machine, const void* address) {
  const std::scoped_lock lock(known_code().mutex);
  known_code().declared[&machine] = address;
}

void forget_code(const StateMachine& machine) {
  const std::scoped_lock lock(known_code().mutex);
  known_code().declared.erase(&machine);
}

}  // namespace keel
