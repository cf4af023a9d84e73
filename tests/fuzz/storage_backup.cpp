// Opens arbitrary bytes as a backup, and reads its state. The checksum of the head is corrected first: a fuzzer would never
// find it.
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <string>
#include <vector>

#include "core/base/assert.hpp"
#include "core/wire/bytes.hpp"
#include "core/wire/checksum.hpp"
#include "keel/storage/snapshot_file.hpp"
#include "replay/accepted.hpp"

namespace {

using namespace keel;
using Bytes = std::vector<std::byte>;

// The file ends with the head, the head's size and a magic number. The head ends with its checksum.
void fix_head(Bytes& file) {
  constexpr std::size_t trailer = 16;
  if (file.size() < trailer) return;
  const std::size_t end = file.size() - trailer;
  const auto size = wire::load<std::uint64_t>(file.data() + end);
  if (size < 16 || size > end) return;
  const ByteView checked = ByteView(file).subspan(end - size, size - wire::checksum_size);
  wire::store(file.data() + end - wire::checksum_size,
              wire::checksum_of(checked, wire::load<std::uint64_t>(checked.data())));
}

// The path of a file in memory that has these bytes.
std::string file_with(ByteView bytes) {
  static const int file = ::memfd_create("backup", MFD_CLOEXEC);
  const bool written =
      ::ftruncate(file, 0) == 0 && ::pwrite(file, bytes.data(), bytes.size(), 0) == static_cast<ssize_t>(bytes.size());
  KEEL_ASSERT(written, "cannot write the input to a file in memory");
  return "/proc/self/fd/" + std::to_string(file);
}

Result<Bytes> state_of(const SnapshotFile& file) {
  const auto source = file.source();
  for (Bytes state;;) {
    Result<Bytes> piece;
    source->read(100, [&](Result<Bytes> read) { piece = std::move(read); });
    if (!piece) return piece;
    if (piece->empty()) return state;
    state.insert(state.end(), piece->begin(), piece->end());
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const auto input = std::as_bytes(std::span(data, size));
  Bytes bytes(input.begin(), input.end());
  fix_head(bytes);
  const auto file = SnapshotFile::open(file_with(bytes));
  const auto state = file ? state_of(*file) : std::unexpected(file.error());
  if (!state) {
    const ErrorCode code = state.error().code;
    KEEL_ASSERT(code == ErrorCode::corrupt || code == ErrorCode::wrong_version, "wrong bytes are no error of the disk");
    return 0;
  }
  fuzz::was_accepted = true;
  KEEL_ASSERT(state->size() == file->info().bytes && state->size() < size &&
                  std::ranges::equal(*state, ByteView(bytes).first(state->size())),
              "the state is the beginning of the file");
  return 0;
}
