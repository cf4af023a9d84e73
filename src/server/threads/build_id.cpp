#include "server/threads/build_id.hpp"

#include <elf.h>
#include <link.h>

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstring>
#include <span>
#include <string_view>

namespace keel {
namespace {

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

// The first object is the program itself, so this ends the iteration.
int read_build_id(dl_phdr_info* program, std::size_t, void* result) {
  for (const auto& segment : std::span(program->dlpi_phdr, program->dlpi_phnum)) {
    if (segment.p_type != PT_NOTE) continue;
    const std::string_view notes(std::bit_cast<const char*>(program->dlpi_addr + segment.p_vaddr), segment.p_memsz);
    *static_cast<std::string*>(result) += build_id_in(notes, std::max<std::size_t>(segment.p_align, 4));
  }
  return 1;
}

}  // namespace

std::string build_id() {
  std::string id;
  dl_iterate_phdr(read_build_id, &id);
  return id;
}

}  // namespace keel
