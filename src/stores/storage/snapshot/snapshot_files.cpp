#include "stores/storage/snapshot/snapshot_files.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "stores/storage/wal/wal_errors.hpp"

namespace keel {
namespace {

// Says what is wrong with a snapshot, or nothing if it is complete.
using Damage = std::string;

Result<SnapshotHead> read_head(Disk& disk, const std::string& name) {
  KEEL_ASSIGN(auto file, disk.open(name));
  KEEL_ASSIGN(auto bytes, disk.read_now(*file, 0, max_snapshot_head));
  auto head = decode_snapshot_head(bytes);
  if (!head) return wrong(name, head.error());
  return head;
}

Result<Damage> check_parts(Disk& disk, const StoredSnapshot& snapshot) {
  const std::vector<std::string> names = snapshot.part_names();
  for (std::size_t part = 0; part < names.size(); ++part) {
    auto file = disk.open(names[part]);
    if (!file && file.error().code == ErrorCode::not_found) return names[part] + ": this part is missing";
    if (!file) return std::unexpected(std::move(file.error()));
    KEEL_ASSIGN(const auto size, disk.size(**file));
    if (size != snapshot.head.part_size(part)) {
      return fmt::format("{}: {} bytes instead of {}", names[part], size, snapshot.head.part_size(part));
    }
  }
  return Damage{};
}

// Loads a snapshot that has a head. Damage is no error.
Result<Damage> load(Disk& disk, const LogIdentity& identity, StoredSnapshot& snapshot) {
  auto head = read_head(disk, snapshot_name(snapshot.number));
  if (!head && head.error().code == ErrorCode::corrupt) return std::move(head.error().message);
  if (!head) return std::unexpected(std::move(head.error()));
  if (auto good = check_owner(snapshot_name(snapshot.number), head->identity, identity); !good) {
    return std::unexpected(std::move(good.error()));
  }
  snapshot.head = std::move(*head);
  return check_parts(disk, snapshot);
}

// A store that was closed may still have been dropping the snapshot when the directory was listed.
bool has_lost_head(Disk& disk, std::uint64_t number) {
  const auto head = disk.open(snapshot_name(number));
  return !head && head.error().code == ErrorCode::not_found;
}

}  // namespace

std::vector<std::string> StoredSnapshot::part_names() const {
  std::vector<std::string> names;
  for (std::size_t part = 1; part <= head.parts.size(); ++part) {
    names.push_back(snapshot_part_name(number, part));
  }
  return names;
}

Result<SnapshotsOnDisk> find_snapshots(Disk& disk, const LogIdentity& identity) {
  KEEL_ASSIGN(const auto names, disk.list());
  std::map<std::uint64_t, std::vector<std::string>> files;
  for (const std::string& name : names) {
    if (const auto number = snapshot_number(name)) files[*number].push_back(name);
  }
  SnapshotsOnDisk found;
  for (auto& [number, own] : files) {
    found.last_number = number;
    if (std::ranges::find(own, snapshot_name(number)) == own.end()) {
      std::ranges::move(own, std::back_inserter(found.unfinished));
      continue;
    }
    auto snapshot = std::make_shared<StoredSnapshot>(StoredSnapshot{.number = number});
    auto damage = load(disk, identity, *snapshot);
    if ((!damage || !damage->empty()) && has_lost_head(disk, number)) {
      std::ranges::move(own, std::back_inserter(found.unfinished));
    } else if (!damage) {
      return std::unexpected(std::move(damage.error()));
    } else if (damage->empty()) {
      found.snapshots.insert_or_assign(snapshot->head.info.base.position.index, std::move(snapshot));
    } else {
      found.damaged.push_back(std::move(*damage));
      std::ranges::move(own, std::back_inserter(found.damaged_files));
    }
  }
  return found;
}

void remove_files(Disk& disk, std::vector<std::string> names, Task done) {
  if (names.empty()) return done();
  std::string name = std::move(names.back());
  names.pop_back();
  disk.remove(std::move(name), [&disk, names = std::move(names), done = std::move(done)](auto) mutable {
    remove_files(disk, std::move(names), std::move(done));
  });
}

}  // namespace keel
