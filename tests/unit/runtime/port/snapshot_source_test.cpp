#include "keel/port/snapshot_source.hpp"

#include <gtest/gtest.h>

#include "snapshot_bytes.hpp"

namespace keel {
namespace {

std::string_view text_of(const SnapshotBytes& bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

// Returns these pieces, then an empty one.
auto pieces(std::vector<std::string> all) {
  return [all = std::move(all), next = std::size_t{0}]() mutable {
    return next < all.size() ? all[next++] : std::string();
  };
}

// Collects what read_snapshot delivers.
struct Reader {
  std::string text;
  std::optional<Result<void>> result;
  void read(std::unique_ptr<SnapshotSource> source, std::string_view stop = "no such piece") {
    read_snapshot(
        std::move(source),
        [this, stop](std::string_view piece) -> Result<void> {
          if (piece == stop) return fail(ErrorCode::corrupt, "unexpected");
          text += piece;
          return {};
        },
        [this](Result<void> read) { result = std::move(read); });
  }
};

TEST(SnapshotSource, CutsPiecesToTheSizeOfTheRead) {
  const auto source = make_snapshot_source(pieces({"abcde", "f"}));
  SnapshotBytes bytes;
  std::vector<std::string> seen;
  for (std::size_t before = 0; read_some(*source, 2, bytes); before = bytes.size())
    seen.emplace_back(text_of(bytes).substr(before));
  EXPECT_EQ(seen, (std::vector<std::string>{"ab", "cd", "e", "f"}));
}

TEST(SnapshotSource, PassesOnTheErrorOfItsFunction) {
  Reader reader;
  reader.read(make_snapshot_source([]() -> Result<std::string> { return fail(ErrorCode::io, "no disk"); }));
  ASSERT_TRUE(reader.result);
  EXPECT_EQ(reader.result->error().message, "no disk");
}

// Recursion for each of a million pieces would overflow the stack.
TEST(ReadSnapshot, NeedsNoStackForEachPiece) {
  Reader reader;
  reader.read(make_snapshot_source(pieces(std::vector<std::string>(1'000'000, "x"))));
  ASSERT_TRUE(reader.result && reader.result->has_value());
  EXPECT_EQ(reader.text.size(), 1'000'000u);
}

TEST(ReadSnapshot, EndsWithTheFirstErrorOfItsReader) {
  Reader reader;
  reader.read(make_snapshot_source(pieces({"a", "b", "c"})), "b");
  ASSERT_TRUE(reader.result);
  EXPECT_EQ(reader.result->error().code, ErrorCode::corrupt);
  EXPECT_EQ(reader.text, "a");
}

// As a store's sources do.
TEST(ReadSnapshot, WaitsForSourcesThatAnswerLater) {
  struct Late final : SnapshotSource {
    explicit Late(Completion<SnapshotBytes>& waiting) : waiting(waiting) {}
    void read(std::size_t, Completion<SnapshotBytes> done) override { waiting = std::move(done); }
    Completion<SnapshotBytes>& waiting;
  };
  Completion<SnapshotBytes> waiting;
  Reader reader;
  reader.read(std::make_unique<Late>(waiting));
  for (const char letter : {'a', 'b'})
    std::exchange(waiting, nullptr)(SnapshotBytes{std::byte(letter)});
  EXPECT_FALSE(reader.result);
  std::exchange(waiting, nullptr)(SnapshotBytes{});
  ASSERT_TRUE(reader.result && reader.result->has_value());
  EXPECT_EQ(reader.text, "ab");
}

}  // namespace
}  // namespace keel
