// Turns a directory, such as a RocksDB checkpoint, into a snapshot and back. Only one piece of a file is in memory at a
// time. For each file, in the order of their paths, the stream has "SIZE PATH", a null byte, and the file's bytes.
#pragma once

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <keel/port/snapshot_source.hpp>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>

// Reads a directory that nobody changes any more, and removes it afterwards.
class DirectoryReader {
 public:
  explicit DirectoryReader(std::filesystem::path directory) : directory_(std::move(directory)) {
    for (const auto& entry : std::filesystem::recursive_directory_iterator(directory_)) {
      if (entry.is_regular_file()) paths_.insert(entry.path().lexically_relative(directory_));
    }
  }
  ~DirectoryReader() {
    std::error_code ignored;
    std::filesystem::remove_all(directory_, ignored);
  }
  DirectoryReader(const DirectoryReader&) = delete;
  DirectoryReader& operator=(const DirectoryReader&) = delete;

  // Returns an empty piece at the end.
  keel::Result<std::string> next() {
    if (left_ == 0) return paths_.empty() ? std::string() : begin_file(paths_.extract(paths_.begin()).value());
    std::string piece(std::min<std::uint64_t>(left_, 256U << 10), '\0');
    if (!file_.read(piece.data(), std::ssize(piece)))
      return keel::fail(keel::ErrorCode::io, "cannot read a file in " + directory_.string());
    left_ -= piece.size();
    return piece;
  }

 private:
  keel::Result<std::string> begin_file(const std::filesystem::path& path) {
    file_ = std::ifstream(directory_ / path, std::ios::binary);
    std::error_code error;
    left_ = std::filesystem::file_size(directory_ / path, error);
    if (error || !file_) return keel::fail(keel::ErrorCode::io, "cannot open " + (directory_ / path).string());
    return std::to_string(left_) + " " + path.string() + '\0';
  }

  std::filesystem::path directory_;
  std::set<std::filesystem::path> paths_;  // of the files that were not begun
  std::ifstream file_;
  std::uint64_t left_ = 0;  // bytes of `file_`
};

// Fills an empty directory from the pieces of a stream, which may end anywhere.
class DirectoryWriter {
 public:
  explicit DirectoryWriter(std::filesystem::path directory) : directory_(std::move(directory)) {}

  keel::Result<void> take(std::string_view piece) {
    while (!piece.empty()) {
      if (left_ > 0) {
        const std::string_view bytes = piece.substr(0, left_);
        if (!(file_ << bytes << std::flush))
          return keel::fail(keel::ErrorCode::io, "cannot write a file in " + directory_.string());
        left_ -= bytes.size();
        piece.remove_prefix(bytes.size());
      } else {
        const char next = piece.front();
        piece.remove_prefix(1);
        if (next != '\0') head_ += next;
        if (head_.size() > longest_head) return malformed();
        if (auto begun = next == '\0' ? begin_file(std::exchange(head_, {})) : keel::Result<void>(); !begun)
          return begun;
      }
    }
    return {};
  }
  // Call this after the last piece.
  [[nodiscard]] keel::Result<void> finish() const {
    return left_ == 0 && head_.empty() ? keel::Result<void>() : malformed();
  }

 private:
  static constexpr std::size_t longest_head = 4096;

  static std::unexpected<keel::Error> malformed() {
    return keel::fail(keel::ErrorCode::corrupt, "the snapshot is not a directory's stream");
  }
  keel::Result<void> begin_file(std::string_view head) {
    const std::size_t blank = head.find(' ');
    if (blank == std::string_view::npos || std::from_chars(head.data(), &head[blank], left_).ec != std::errc())
      return malformed();
    const std::filesystem::path path = std::filesystem::path(head.substr(blank + 1)).lexically_normal();
    if (path.empty() || path.is_absolute() || *path.begin() == "..") return malformed();
    std::error_code ignored;  // the file then cannot be created
    std::filesystem::create_directories((directory_ / path).parent_path(), ignored);
    file_ = std::ofstream(directory_ / path, std::ios::binary);
    if (!file_) return keel::fail(keel::ErrorCode::io, "cannot create " + (directory_ / path).string());
    return {};
  }

  std::filesystem::path directory_;
  std::string head_;  // the size and path of the next file, as far as they have arrived
  std::ofstream file_;
  std::uint64_t left_ = 0;  // bytes of `file_`
};

// For StateMachine::snapshot. The directory is removed with the source.
inline std::unique_ptr<keel::SnapshotSource> stream_directory(const std::filesystem::path& directory) {
  return keel::make_snapshot_source([reader = std::make_unique<DirectoryReader>(directory)] { return reader->next(); });
}

// For StateMachine::restore. Replaces the directory. After an error its contents are undefined.
inline void restore_directory(std::unique_ptr<keel::SnapshotSource> source, const std::filesystem::path& directory,
                              keel::Completion<void> done) {
  std::filesystem::remove_all(directory);
  std::filesystem::create_directories(directory);
  const auto writer = std::make_shared<DirectoryWriter>(directory);
  keel::read_snapshot(
      std::move(source), [writer](std::string_view piece) { return writer->take(piece); },
      [writer, done = std::move(done)](const keel::Result<void>& read) mutable {
        done(read ? writer->finish() : read);
      });
}
