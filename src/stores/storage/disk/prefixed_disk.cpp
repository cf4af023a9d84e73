#include "stores/storage/disk/prefixed_disk.hpp"

namespace keel {

class PrefixedDisk::Named final : public File {
 public:
  Named(std::string_view name, std::unique_ptr<File> file)
      : name_(std::make_shared<std::string>(name)), file_(std::move(file)) {}

  [[nodiscard]] const std::string& name() const override { return *name_; }
  [[nodiscard]] std::shared_ptr<std::string> shared_name() const { return name_; }  // a rename may outlive the file
  [[nodiscard]] File& file() const { return *file_; }

 private:
  const std::shared_ptr<std::string> name_;
  const std::unique_ptr<File> file_;
};

File& PrefixedDisk::inner(File& file) { return static_cast<Named&>(file).file(); }

Result<std::unique_ptr<File>> PrefixedDisk::named(std::string_view name, Result<std::unique_ptr<File>> file) {
  if (!file) return file;
  return std::make_unique<Named>(name, std::move(*file));
}

Completion<std::unique_ptr<File>> PrefixedDisk::naming(std::string name, Completion<std::unique_ptr<File>> done) {
  return [name = std::move(name), done = std::move(done)](Result<std::unique_ptr<File>> file) mutable {
    done(named(name, std::move(file)));
  };
}

Result<std::vector<std::string>> PrefixedDisk::list() {
  auto names = disk_.list();
  if (!names) return names;
  std::erase_if(*names, [this](const std::string& name) { return !name.starts_with(prefix_); });
  for (std::string& name : *names)
    name.erase(0, prefix_.size());
  return names;
}

void PrefixedDisk::rename(File& file, std::string to, Completion<void> done) {
  disk_.rename(
      inner(file), whole(to),
      [name = static_cast<Named&>(file).shared_name(), to, done = std::move(done)](Result<void> renamed) mutable {
        if (renamed) *name = to;
        done(std::move(renamed));
      });
}

}  // namespace keel
