#include "stores/storage/disk/read_only_disk.hpp"

#include <algorithm>

#include "core/base/assert.hpp"

namespace keel {
namespace {

// A file of the underlying disk, or a file that was replaced in memory.
class ReadOnlyFile final : public File {
 public:
  ReadOnlyFile(std::string name, std::unique_ptr<File> file, const std::vector<std::byte>* contents)
      : name_(std::move(name)), file_(std::move(file)), contents_(contents) {}
  [[nodiscard]] const std::string& name() const override { return name_; }
  [[nodiscard]] File& file() const {
    KEEL_ASSERT(file_ != nullptr, "a store reads small files only while it opens");
    return *file_;
  }
  [[nodiscard]] const std::vector<std::byte>* contents() const { return contents_; }

 private:
  std::string name_;
  std::unique_ptr<File> file_;              // null if the file was replaced in memory
  const std::vector<std::byte>* contents_;  // null unless the file was replaced in memory
};

const ReadOnlyFile& shown(const File& file) { return static_cast<const ReadOnlyFile&>(file); }

}  // namespace

Result<void> ReadOnlyDisk::lock() { return disk_.lock(); }
Result<std::vector<std::string>> ReadOnlyDisk::list() { return disk_.list(); }

Result<std::unique_ptr<File>> ReadOnlyDisk::open(std::string_view name) {
  if (const auto found = replaced_.find(name); found != replaced_.end())
    return std::make_unique<ReadOnlyFile>(found->first, nullptr, &found->second);
  auto file = disk_.open(name);
  if (!file) return file;
  return std::make_unique<ReadOnlyFile>(std::string(name), std::move(*file), nullptr);
}

Result<std::uint64_t> ReadOnlyDisk::size(File& file) {
  const auto* const contents = shown(file).contents();
  return contents == nullptr ? disk_.size(shown(file).file()) : contents->size();
}

Result<std::vector<std::byte>> ReadOnlyDisk::read_now(File& file, std::uint64_t offset, std::size_t size) {
  const auto* const contents = shown(file).contents();
  if (contents == nullptr) return disk_.read_now(shown(file).file(), offset, size);
  const ByteView rest = ByteView(*contents).subspan(std::min<std::size_t>(offset, contents->size()));
  const ByteView wanted = rest.first(std::min(size, rest.size()));
  return std::vector(wanted.begin(), wanted.end());
}

Result<std::uint64_t> ReadOnlyDisk::free_bytes_now() { return 0; }
Result<void> ReadOnlyDisk::sync_now(File&) { return {}; }
Result<void> ReadOnlyDisk::write_now(File&, std::uint64_t, ByteView) { return {}; }

Result<void> ReadOnlyDisk::replace_now(std::string_view name, ByteView contents) {
  replaced_.insert_or_assign(std::string(name), std::vector(contents.begin(), contents.end()));
  return {};
}

void ReadOnlyDisk::create(std::string, std::uint64_t, Completion<std::unique_ptr<File>>) {}
void ReadOnlyDisk::create_with(std::string, std::vector<DiskBuffer>, Completion<std::unique_ptr<File>>) {}
void ReadOnlyDisk::rename(File&, std::string, Completion<void>) {}
void ReadOnlyDisk::remove(std::string, Completion<void>) {}
void ReadOnlyDisk::write_sync(File&, std::uint64_t, std::vector<DiskBuffer>, Completion<void>) {}
void ReadOnlyDisk::free_bytes(Completion<std::uint64_t>) {}

void ReadOnlyDisk::read(File& file, std::uint64_t offset, std::size_t size, Completion<BlockPtr> done) {
  disk_.read(shown(file).file(), offset, size, std::move(done));
}
void ReadOnlyDisk::read_file(std::string name, std::size_t size, Completion<BlockPtr> done) {
  disk_.read_file(std::move(name), size, std::move(done));
}

void ReadOnlyDisk::stop() { disk_.stop(); }

}  // namespace keel
