#include "server/upgrade/staged_log.hpp"

#include <utility>

#include "core/base/byte_text.hpp"
#include "core/base/try.hpp"
#include "server/group/directory_plan.hpp"
#include "server/upgrade/v01/formats.hpp"
#include "stores/storage/fields.hpp"
#include "stores/storage/other_formats.hpp"
#include "stores/storage/wal/wal_format.hpp"

namespace keel {
namespace {

constexpr std::string_view staged_prefix = "upgrade-";

}  // namespace

std::string staged_name(std::string_view name) { return std::string(staged_prefix).append(name); }

std::optional<std::string> unstaged_name(std::string_view name) {
  if (!name.starts_with(staged_prefix)) return std::nullopt;
  name.remove_prefix(staged_prefix.size());
  if (!is_log_file(name)) return std::nullopt;
  return std::string(name);
}

StagedDisk::StagedDisk(Disk& disk) : PrefixedDisk(disk, std::string(staged_prefix)) {}

template <class T>
Completion<T> StagedDisk::counted(Completion<T> done) {
  return [running = running_, done = std::move(done)](Result<T> result) mutable {
    running.reset();
    done(std::move(result));
  };
}

Result<std::vector<std::string>> StagedDisk::list() {
  KEEL_ASSIGN(auto names, PrefixedDisk::list());
  std::erase_if(names, std::not_fn(is_log_file));
  return names;
}

void StagedDisk::create(std::string name, std::uint64_t size, Completion<std::unique_ptr<File>> done) {
  PrefixedDisk::create(std::move(name), size, counted(std::move(done)));
}
void StagedDisk::reserve(std::string name, std::uint64_t size, Completion<std::unique_ptr<File>> done) {
  create(std::move(name), size, std::move(done));
}
void StagedDisk::rename(File& file, std::string to, Completion<void> done) {
  PrefixedDisk::rename(file, std::move(to), counted(std::move(done)));
}
void StagedDisk::remove(std::string name, Completion<void> done) {
  PrefixedDisk::remove(std::move(name), counted(std::move(done)));
}
void StagedDisk::write_sync(File& file, std::uint64_t offset, std::vector<DiskBuffer> buffers, Completion<void> done) {
  PrefixedDisk::write_sync(file, offset, std::move(buffers), counted(std::move(done)));
}
void StagedDisk::read(File& file, std::uint64_t offset, std::size_t size, Completion<BlockPtr> done) {
  PrefixedDisk::read(file, offset, size, counted(std::move(done)));
}
void StagedDisk::free_bytes(Completion<std::uint64_t> done) { PrefixedDisk::free_bytes(counted(std::move(done))); }

namespace {

Result<void> record_exchange(Disk& disk, const FileExchange& exchange) {
  std::vector<std::byte> bytes;
  FieldWriter out(bytes);
  for (int slot = 0; slot < 2; ++slot) {
    const std::size_t from = bytes.size();
    out.put(vote_slot_magic);
    out.put(upgrading_format);
    out.put(static_cast<std::uint8_t>(exchange.step));
    out.put(static_cast<std::uint8_t>(exchange.has_identity));
    out.put(static_cast<std::uint8_t>(exchange.has_log));
    out.put(static_cast<std::uint8_t>(exchange.owner.cluster_name.size()));
    out.put(exchange.owner.cluster);
    out.put(exchange.owner.group);
    out.put(exchange.owner.node);
    out.put(exchange.owner.incarnation);
    out.bytes(as_bytes(exchange.owner.cluster_name));
    out.pad_to(sector_bytes - wire::checksum_size, from);
    out.checksum(vote_slot_magic, from);
    out.pad_to(vote_slot_distance);
  }
  return disk.replace_now(vote_file_name, bytes);
}

std::optional<FileExchange> decode_exchange(ByteView slot) {
  FieldReader in(slot);
  in.require(checks_out(slot, vote_slot_magic) && in.take<std::uint64_t>() == vote_slot_magic);
  in.require(in.take<std::uint32_t>() == upgrading_format);
  FileExchange exchange;
  exchange.step = in.flag() ? FileExchange::Step::rename : FileExchange::Step::remove;
  exchange.has_identity = in.flag();
  exchange.has_log = in.flag();
  const auto name_size = in.take<std::uint8_t>();
  exchange.owner.cluster = in.id<ClusterId>();
  exchange.owner.group = in.id<GroupId>();
  exchange.owner.node = in.id<NodeId>();
  exchange.owner.incarnation = in.id<Incarnation>();
  const ByteView name = in.bytes(name_size);
  if (!in.ok()) return std::nullopt;
  exchange.owner.cluster_name.assign(as_text(name));
  return exchange;
}

template <class Which>
Result<void> remove_each(Disk& disk, const RunUntil& run, Which is_unwanted) {
  KEEL_ASSIGN(const auto names, disk.list());
  for (const std::string& name : names) {
    if (is_unwanted(name)) KEEL_TRY(remove_and_wait(run, disk, name));
  }
  return {};
}

Result<void> rename_staged(Disk& disk, const RunUntil& run) {
  KEEL_ASSIGN(const auto names, disk.list());
  for (const std::string& name : names) {
    const auto final_name = unstaged_name(name);
    if (!final_name || final_name == vote_file_name) continue;
    KEEL_ASSIGN(auto file, disk.open(name));
    KEEL_TRY(wait_for<void>(run, [&](auto done) { disk.rename(*file, *final_name, std::move(done)); }));
  }
  return {};
}

// Copies the staged `vote`, because Disk::rename does not replace an existing file.
Result<void> install_vote(Disk& disk) {
  KEEL_ASSIGN(auto file, disk.open(staged_name(vote_file_name)));
  KEEL_ASSIGN(const auto bytes, disk.read_now(*file, 0, vote_file_size));
  return disk.replace_now(vote_file_name, bytes);
}

}  // namespace

Result<std::optional<FileExchange>> find_exchange(Disk& disk) {
  auto file = disk.open(vote_file_name);
  if (!file && file.error().code == ErrorCode::not_found) return std::nullopt;
  if (!file) return std::unexpected(std::move(file.error()));
  for (const std::uint64_t offset : {std::size_t{0}, vote_slot_distance}) {
    KEEL_ASSIGN(const auto slot, disk.read_now(**file, offset, sector_bytes));
    if (auto exchange = decode_exchange(slot)) return exchange;
  }
  return std::nullopt;
}

Result<void> exchange_files(Disk& disk, const RunUntil& run, FileExchange exchange) {
  if (exchange.step == FileExchange::Step::remove) {
    KEEL_TRY(record_exchange(disk, exchange));
    auto removed = remove_each(disk, run, [&](const std::string& name) {
      if (segment_sequence(name) || name == notes_file_name) return true;
      return !exchange.has_log && (name == identity_file_name || name == v01::peers_file_name);
    });
    if (!removed) return removed;
    if (!exchange.has_log)
      return remove_each(disk, run, [](const std::string& name) { return name == vote_file_name; });
    exchange.step = FileExchange::Step::rename;
    if (auto recorded = record_exchange(disk, exchange); !recorded) return recorded;
  }
  if (auto renamed = rename_staged(disk, run); !renamed) return renamed;
  if (exchange.has_identity) {
    if (auto assigned = assign_data_directory(disk, exchange.owner); !assigned) return assigned;
  }
  if (auto installed = install_vote(disk); !installed) return installed;
  return discard_staged(disk, run);
}

Result<void> discard_staged(Disk& disk, const RunUntil& run) {
  return remove_each(disk, run, [](const std::string& name) { return unstaged_name(name).has_value(); });
}

}  // namespace keel
