#include "keel/storage/snapshot_file.hpp"

#include <cstdlib>
#include <fstream>
#include <iterator>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/wire/checksum.hpp"
#include "keel/conformance/snapshot_store.hpp"
#include "temporary_directory.hpp"

namespace keel {
namespace {

namespace fs = std::filesystem;
using testing::HasSubstr;

constexpr LogIdentity origin{ClusterId(0xc1), GroupId(0), NodeId(2)};

std::vector<std::byte> state_of(std::size_t size) { return conformance::snapshot_state(size, 7); }

SnapshotInfo info_of(const std::vector<std::byte>& state) {
  return {.base = conformance::snapshot_base(Index(7)), .bytes = state.size(), .checksum = wire::checksum_of(state)};
}

// Pieces of any size.
Result<void> write(const fs::path& path, const std::vector<std::byte>& state) {
  auto writer = SnapshotFileWriter::create(path);
  if (!writer) return std::unexpected(writer.error());
  for (std::size_t at = 0; at < state.size();) {
    const std::size_t step = std::min<std::size_t>(state.size() - at, 999'999);
    if (auto added = writer->add(ByteView(state).subspan(at, step)); !added) return added;
    at += step;
  }
  return writer->finish(info_of(state), origin);
}

Result<std::vector<std::byte>> read(const fs::path& path) {
  const auto file = SnapshotFile::open(path);
  if (!file) return std::unexpected(file.error());
  const auto source = file->source();
  std::vector<std::byte> state;
  while (true) {
    Result<std::vector<std::byte>> piece;
    source->read(123'456, [&](auto bytes) { piece = std::move(bytes); });
    if (!piece) return piece;
    if (piece->empty()) return state;
    state.insert(state.end(), piece->begin(), piece->end());
  }
}

class SnapshotFiles : public testing::Test {
 protected:
  void flip(std::uint64_t at) const {
    std::fstream file(path_, std::ios::binary | std::ios::in | std::ios::out);
    file.seekg(static_cast<std::streamoff>(at));
    const int byte = file.get();
    file.seekp(static_cast<std::streamoff>(at));
    file.put(static_cast<char>(byte ^ 16));
  }

  test::TemporaryDirectory folder_;
  const fs::path path_ = folder_.path() / "backup";
};

TEST_F(SnapshotFiles, ReturnWhatWasWritten) {
  for (const std::size_t size : {std::size_t{0}, std::size_t{1}, std::size_t{4} << 20, std::size_t{9'000'000}}) {
    const auto state = state_of(size);
    ASSERT_TRUE(write(path_, state));
    const auto file = SnapshotFile::open(path_);
    ASSERT_TRUE(file) << file.error().message;
    EXPECT_TRUE(conformance::same(file->info().base, conformance::snapshot_base(Index(7))));
    EXPECT_EQ(file->from(), origin);
    EXPECT_TRUE(read(path_).value() == state) << size;
    EXPECT_EQ(fs::status(path_).permissions(), fs::perms::owner_read | fs::perms::owner_write);
    fs::remove(path_);
  }
}

// Written by an earlier build. A difference is a change of format. KEEL_UPDATE_GOLDEN=1 rewrites the file.
TEST_F(SnapshotFiles, AreReadableForever) {
  const fs::path golden = fs::path(KEEL_SOURCE_DIR) / "tests" / "golden" / "backup";
  ASSERT_TRUE(write(path_, state_of(100)));
  if (std::getenv("KEEL_UPDATE_GOLDEN") != nullptr) fs::copy_file(path_, golden, fs::copy_options::overwrite_existing);
  const auto bytes_of = [](const fs::path& file) {
    std::ifstream in(file, std::ios::binary);
    return std::string(std::istreambuf_iterator<char>(in), {});
  };
  EXPECT_TRUE(bytes_of(path_) == bytes_of(golden));
  EXPECT_TRUE(read(golden).value() == state_of(100));
}

TEST_F(SnapshotFiles, AnyFlippedBitIsNamed) {
  ASSERT_TRUE(write(path_, state_of(5'000'000)));
  const std::uint64_t size = fs::file_size(path_);
  for (std::uint64_t at = 0; at < size; at += at > 4'999'000 ? 1 : 499'900) {
    flip(at);
    const auto state = read(path_);
    ASSERT_FALSE(state) << "byte " << at;
    EXPECT_EQ(state.error().code, ErrorCode::corrupt) << state.error().message;
    EXPECT_THAT(state.error().message, HasSubstr(path_.string()));
    flip(at);
  }
  EXPECT_TRUE(read(path_));
  fs::resize_file(path_, size - 1);
  EXPECT_EQ(read(path_).error().code, ErrorCode::corrupt);
  fs::resize_file(path_, 3);
  EXPECT_EQ(read(path_).error().code, ErrorCode::corrupt);
}

// The name appears only with complete contents, and never replaces a file.
TEST_F(SnapshotFiles, AppearWholeOrNotAtAll) {
  const auto state = state_of(1000);
  {
    auto writer = SnapshotFileWriter::create(path_);
    ASSERT_TRUE(writer && writer->add(state));
    EXPECT_FALSE(fs::exists(path_));
    EXPECT_EQ(SnapshotFileWriter::create(path_).error().code, ErrorCode::locked);
    SnapshotInfo other = info_of(state);
    ++other.checksum;
    EXPECT_EQ(writer->finish(other, origin).error().code, ErrorCode::corrupt);
  }
  EXPECT_TRUE(fs::is_empty(folder_.path()));
  std::ofstream(path_.string() + ".part")
      << "what a killed process left, longer than the new file" << std::string(5000, 'x');
  ASSERT_TRUE(write(path_, state));
  EXPECT_TRUE(read(path_).value() == state);
  EXPECT_EQ(write(path_, state).error().code, ErrorCode::exists);
  EXPECT_TRUE(read(path_));
  EXPECT_EQ(SnapshotFileWriter::create(folder_.path() / "none" / "f").error().code, ErrorCode::not_found);
  EXPECT_EQ(SnapshotFile::open(folder_.path()).error().code, ErrorCode::io);
}

}  // namespace
}  // namespace keel
