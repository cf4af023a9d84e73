// Damaged files, lost files and lost machines.
#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "core/base/byte_text.hpp"
#include "hosts/formats/range_format.hpp"
#include "sim/groups/random/host_steps.hpp"
#include "stores/storage/catalogue_group.hpp"
#include "stores/storage/other_formats.hpp"
#include "stores/storage/wal/wal_format.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t block_bytes = 4096;

struct DiskPlace {
  std::string file;
  std::uint64_t offset = 0;
};

std::vector<std::string> files_of_groups(const SimMedia& disk) {
  std::vector<std::string> files = disk.files();
  std::erase_if(files, [](const std::string& name) { return !name.starts_with(prefix_of_shared_log); });
  return files;
}

// Picks a random byte of the shared log. Avoids unused bytes and padding, which make up most of the log.
DiskPlace any_place(const SimMedia& disk, Random& random) {
  std::vector<std::string> files = files_of_groups(disk);
  std::erase_if(files, [&](const std::string& name) { return !name.contains(".log") || disk.size(name) == 0; });
  DiskPlace place{random.pick(files)};
  const std::vector<std::byte> bytes = disk.contents(place.file);
  for (int draw = 0; draw < 30; ++draw) {
    place.offset = random.below(bytes.size());
    if (bytes[place.offset] != std::byte{0} && bytes[place.offset] != std::byte{'.'}) break;
  }
  return place;
}

// Finds the writes on the disk that are longer than a block. The map's key is the write's number.
std::map<std::uint64_t, DiskPlace> places_of_writes(const SimMedia& disk) {
  std::map<std::uint64_t, DiskPlace> places;
  for (const std::string& file : files_of_groups(disk)) {
    const std::vector<std::byte> bytes = disk.contents(file);
    const std::string_view text = as_text(bytes);
    for (auto at = text.find(KeyWrite::marker, 1); at != std::string_view::npos;
         at = text.find(KeyWrite::marker, at + 1)) {
      const std::size_t padding = text.find('.', at);
      if (at + block_bytes < std::min(text.find_first_not_of('.', padding), text.size()) && padding < at + 20)
        places[KeyWrite::parse(text.substr(at - 1)).number] = {file, at};
    }
  }
  return places;
}

void flip_bit_at(HostSite& site, std::uint64_t id, const DiskPlace& place) {
  site.tell(id, fmt::format("a bit flips in byte {} of {}", place.offset, place.file));
  site.disk(id).flip(place.file, place.offset, static_cast<unsigned>(site.random().below(8)));
  site.journal().count("damage: flipped bits");
}

// Spares the ranges that could be left without a healthy copy if two hosts are hit.
void damage_any_key(HostSite& site, std::uint64_t id) {
  SimRanges& database = site.server(id).ranges;
  const SimRanges::Keys& keys = database.keys();
  std::vector<std::string> candidates;
  for (const auto& [group, listing] : site.catalogue(site.any_running_host()).groups) {
    const auto stored = keys.find(multi::stored_key(multi::RangeTag::record, group.value()));
    if (stored == keys.end() || listing.voters.size() < 3 || listing.is_moving()) continue;
    const auto record = multi::decode_stored<multi::RangeRecord>(stored->second).value();
    const RangeDatabase::Span span = multi::span_of(multi::RangeTag::data, record.space.value(), record.range);
    for (auto each = keys.lower_bound(span.begin); each != keys.end() && each->first < span.end; ++each)
      candidates.push_back(each->first);
  }
  if (candidates.empty()) return;
  site.tell(id, "a bit flips in a key of its database");
  database.damage(site.random().pick(candidates));
  site.journal().count("damage: keys of ranges");
}

// The repair must end before the next incident, which may take a healthy copy.
void damage_keys_on(HostSite& site, const std::set<std::uint64_t>& hosts) {
  for (const std::uint64_t id : hosts)
    damage_any_key(site, id);
  site.pass_up_to(3s);
  if (site.random().chance(0.5)) site.crash(site.any_host());
  site.heal();
  const auto is_damaged = [&](std::uint64_t id) { return site.server(id).ranges.damaged_keys() > 0; };
  site.await(
      "recovery", [&] { return std::ranges::any_of(hosts, is_damaged) ? "a database is still damaged" : ""; }, 3min);
}

// Picks a single file, the whole shared log, or the catalogue's files.
std::vector<std::string> files_to_lose(const SimMedia& disk, Random& random) {
  std::vector<std::string> files = disk.files();
  if (random.chance(0.6)) return {random.pick(files)};
  if (random.chance(0.5)) return files_of_groups(disk);
  std::erase_if(files, [](const std::string& name) {
    return name.starts_with(prefix_of_shared_log) || name == identity_file_name || name == SimRanges::file_name;
  });
  return files;
}

void set_address(HostFarm::Server& server, const std::string& address) {
  server.computer.host = address;
  server.options.listen = address + ":7101";
  server.options.admin.listen = address + ":9101";
  server.options.clients.listen = address + ":7201";
}

// Machines on disk and ranges have files that a simulated disk neither copies nor sets aside.
bool draws_variant_without_ranges(HostsScene& scene) {
  return !scene.site.shape().has_ranges && scene.random.fork(scene.site.now().time_since_epoch().count()).chance(0.5);
}

// The host takes its own place with an empty directory, and does so again when its old disk is there.
void mount_disk_late(HostsScene& scene, std::uint64_t id) {
  HostSite& site = scene.site;
  site.crash(id);
  const SimMedia disk = site.disk(id).copy(scene.random.next());
  site.tell(id, "starts before its disk is mounted");
  site.lose_disk(id);
  HostOptions& options = site.server(id).options;
  for (const std::uint64_t each : site.all_hosts())
    options.hosts[each] = site.server(each).options.hosts.at(each);
  if (scene.random.chance(0.7)) options.join_through.clear();
  const auto is_ready = [&] {
    site.revive(id);
    site.expect_failure(id);  // it must start again if it has learned too late how to join
    return site.runs(id) && !site.host(id).core().group().node().status().not_ready ? "" : "the host has not joined";
  };
  site.await("recovery", is_ready);
  scene.admin.settle();
  site.crash(id);
  site.tell(id, "gets its disk");
  site.disk(id) = disk.copy(scene.random.next());
  site.await("recovery", is_ready);
  site.journal().count("hosts: disks mounted late");
}

// The copy keeps running when the original returns.
void boot_copy_of_host(HostsScene& scene, std::uint64_t id) {
  HostSite& site = scene.site;
  site.crash(id);
  HostFarm::Server& original = site.server(id);
  HostFarm::Server copy{Computer(site.environment(), original.computer.host, scene.random.fork(id)), original.ranges,
                        original.options};
  copy.computer.media = original.computer.media.copy(scene.random.next());
  set_address(copy, fmt::format("10.0.2.{}", copy.computer.boot));
  copy.options.hosts[id] = copy.options.listen;
  site.tell(id, "a copy of its disk boots at " + copy.computer.host);
  site.start_stray(std::move(copy));
  site.journal().count("hosts: copies started");
  site.pass_up_to(8s);
}

}  // namespace

// The host stays down for a while, because the others accept a replacement only for a host that they cannot reach.
void join_with_empty_disk(HostSite& site, std::uint64_t id) {
  site.tell(id, "gets an empty disk");
  site.lose_disk(id);
  site.replace_machine_files(id);
  site.pass(3s);
  site.revive(id);
}

void flip_any_bits(HostsScene& scene) {
  std::set<std::uint64_t> hosts{scene.site.any_host()};
  if (scene.random.chance(0.5)) hosts.insert(scene.site.any_host());
  const HostsShape& shape = scene.site.shape();
  if (shape.has_ranges && shape.disk_bytes == 0) damage_keys_on(scene.site, hosts);  // a reload needs space
  for (const std::uint64_t id : hosts) {
    if (scene.random.chance(0.8)) scene.site.crash(id);
    const DiskPlace place = any_place(scene.site.disk(id), scene.random);
    flip_bit_at(scene.site, id, place);
    if (scene.site.runs(id)) scene.beyond_parity.emplace(id, place.file);  // only a start repairs the file
  }
}

// Two flips that are a block apart defeat the log's parity, so only a peer can help. No write is damaged on two hosts.
// The newest writes are preferred, because they are the least likely to be in a snapshot.
void damage_entries_everywhere(HostsScene& scene) {
  std::set<std::uint64_t> damaged;
  const ListedGroup group = scene.admin.splittable_group();
  for (const std::uint64_t id : group.voters)
    (void)scene.users.write(id, group.info.id, {.key = group.info.data, .padding = block_bytes}, 2s);
  scene.site.pass_up_to(100ms);
  for (const std::uint64_t id : scene.site.all_hosts()) {
    // Restart the host first, which appends a record. Two flips in the last record may hide a vote, and keep the host
    // from starting.
    scene.site.crash(id);
    scene.site.revive(id);
    scene.site.crash(id);
    const auto places = places_of_writes(scene.site.disk(id));
    std::uint64_t left = scene.random.between(1, 3);
    for (auto each = places.rbegin(); each != places.rend() && left > 0; ++each) {
      if (!scene.random.chance(0.5) || !damaged.insert(each->first).second) continue;
      flip_bit_at(scene.site, id, each->second);
      flip_bit_at(scene.site, id, {each->second.file, each->second.offset + block_bytes});
      scene.beyond_parity.emplace(id, each->second.file);
      --left;
    }
  }
}

// Parity restores one block of each file. So a start may be refused if the file has older damage, and must then succeed
// once the sector is back.
void zero_host_sector(HostsScene& scene) {
  const std::uint64_t id = scene.site.any_host();
  scene.site.crash(id);
  SimMedia& disk = scene.site.disk(id);
  const DiskPlace place = any_place(disk, scene.random);
  const std::vector<std::byte> before = disk.contents(place.file);
  std::vector<std::byte> bytes = before;
  const std::size_t size = scene.random.chance(0.5) ? sector_bytes : block_bytes;
  const std::size_t first = place.offset / size * size;
  std::ranges::fill(std::span(bytes).subspan(first, std::min(size, bytes.size() - first)), std::byte{0});
  disk.put(place.file, bytes);
  scene.site.tell(id, fmt::format("{} bytes become zeros at byte {} of {}", size, first, place.file));
  if (!scene.beyond_parity.contains({id, place.file}) || scene.site.try_start(id)) return;
  scene.site.tell(id, "is refused, and gets its sector back");
  disk.put(place.file, before);
}

// The sector is in the shared log, which has parity, or in a file of the catalogue, which the other hosts have too. A
// running host may stop if it writes a part of the sector. As above, older damage may keep the host from starting.
void spoil_host_sector(HostsScene& scene) {
  const std::uint64_t id = scene.site.any_host();
  SimMedia& disk = scene.site.disk(id);
  DiskPlace place = any_place(disk, scene.random);
  if (scene.random.chance(0.4)) {
    std::vector<std::string> files = disk.files();
    std::erase_if(files, [&](const std::string& name) { return name == identity_file_name || disk.size(name) == 0; });
    place.file = scene.random.pick(files);
    place.offset = scene.random.below(disk.size(place.file));
  }
  const bool has_older_damage = scene.beyond_parity.contains({id, place.file});
  if (has_older_damage || scene.random.chance(0.6)) scene.site.crash(id);
  if (scene.site.runs(id)) scene.site.expect_failure(id);
  scene.site.tell(id, fmt::format("cannot read the sector with byte {} of {}", place.offset, place.file));
  disk.set_unreadable(place.file, place.offset);
  if (scene.site.runs(id)) {
    scene.site.pass_up_to(3s);
    scene.site.crash(id);
  }
  if (!has_older_damage || scene.site.try_start(id)) return;
  scene.site.tell(id, "is refused, and can read its sector again");
  disk.set_unreadable(place.file, place.offset, false);
}

// If the host starts without the files, it must recover by itself. A refused start must not cause further damage.
void lose_host_files(HostsScene& scene) {
  HostSite& site = scene.site;
  const std::uint64_t id = site.any_host();
  site.crash(id);
  const SimMedia before = site.disk(id).copy(0);
  const std::vector<std::string> lost = files_to_lose(before, scene.random);
  for (const std::string& name : lost)
    site.disk(id).erase(name);
  const SimRanges database = site.server(id).ranges;
  const bool loses_database = std::ranges::count(lost, SimRanges::file_name) > 0;
  if (loses_database) site.server(id).ranges.erase();
  site.tell(id, fmt::format("starts without {}", fmt::join(lost, ", ")));
  const Result<void> started = site.try_start(id);
  if (started) return site.journal().count("lost files: the host starts without them");
  site.tell(id, "is refused: " + started.error().message);
  if (scene.random.chance(0.3)) {
    site.journal().count("lost files: the host joins again");
    return join_with_empty_disk(site, id);
  }
  site.journal().count("lost files: put back");
  site.tell(id, "gets its files back");
  if (loses_database) site.server(id).ranges = database;
  for (const std::string& name : lost)
    site.disk(id).put(name, before.contents(name));
}

void replace_host_disk(HostsScene& scene) {
  if (scene.random.chance(0.5)) scene.admin.begin_any_change();
  scene.site.pass_up_to(5ms);
  const std::uint64_t id = scene.site.any_host();
  if (draws_variant_without_ranges(scene)) return mount_disk_late(scene, id);
  join_with_empty_disk(scene.site, id);
  if (!scene.random.chance(0.3)) return;
  // A group with this host as its only voter must become ready. It is removed again, because it would not survive the
  // next lost disk.
  const std::uint64_t created = scene.admin.next_id();
  scene.admin.must_succeed("a creation on a new disk", scene.admin.create_on({id}));
  scene.admin.settle();
  for (const ListedGroup& group : scene.admin.groups()) {
    if (group.info.id == created) scene.admin.must_succeed("a removal", scene.admin.remove(group));
  }
}

// One host dies while its replicas are being rebuilt, and another gets an empty disk before it returns. Groups of three
// would not survive that, but a group of four does if it has dropped the first lost replica.
void lose_disk_during_rebuild(HostsScene& scene) {
  HostSite& site = scene.site;
  std::vector<std::uint64_t> hosts = site.all_hosts();
  std::ranges::rotate(hosts, hosts.begin() + static_cast<std::ptrdiff_t>(scene.random.below(hosts.size())));
  const std::uint64_t first = hosts[0];
  const std::uint64_t second = hosts[1];
  for (const ListedGroup& group : scene.admin.groups()) {
    if (group.voters.size() < 5 && std::ranges::count(group.voters, first) > 0)
      scene.admin.must_succeed("a removal", scene.admin.remove(group));
  }
  const std::uint64_t id = scene.admin.next_id();
  scene.admin.must_succeed("creating a group", scene.admin.create_on({hosts.begin(), hosts.begin() + 4}));
  scene.admin.settle();
  site.pass_up_to(1s);
  join_with_empty_disk(site, first);
  const auto has_dropped_first = [&](std::uint64_t host) {
    const Raft& raft = *site.replica(host, id)->raft();
    const Member* const member = raft.configurations().current()->find(NodeId(first));
    return member == nullptr || member->data != raft.genesis()->configuration.find(NodeId(first))->data;
  };
  if (!site.run_until([&] { return has_dropped_first(hosts[2]) && has_dropped_first(hosts[3]); }))
    site.fail("recovery", "a group keeps the member whose disk was lost");
  site.pass_up_to(scene.random.chance(0.5) ? 5ms : 300ms);
  site.crash(first);
  join_with_empty_disk(site, second);
  site.pass_up_to(3s);
}

// The old machine boots after it was replaced. Either the old machine or its replacement has a new address.
void boot_replaced_host(HostsScene& scene) {
  HostSite& site = scene.site;
  const std::uint64_t id = site.any_host();
  if (draws_variant_without_ranges(scene)) return boot_copy_of_host(scene, id);
  site.crash(id);
  HostFarm::Server& server = site.server(id);
  HostFarm::Server old{Computer(site.environment(), server.computer.host, scene.random.fork(id)), server.ranges,
                       server.options};
  old.computer.media = server.computer.media.copy(scene.random.next());
  const std::string address = fmt::format("10.0.1.{}", old.computer.boot);
  if (scene.random.chance(0.5)) {
    set_address(old, address);
  } else {
    set_address(server, address);
    server.options.hosts = {{id, server.options.listen}};
  }
  join_with_empty_disk(site, id);
  site.await("recovery", [&] {
    const bool has_joined = site.runs(id) && !site.host(id).core().group().node().status().not_ready;
    return has_joined ? "" : "the new machine has not joined";
  });
  scene.random.chance(0.5) ? scene.admin.settle() : site.pass_up_to(500ms);
  site.tell(id, "the old machine boots at " + old.computer.host);
  site.start_stray(std::move(old));
  site.pass_up_to(2s);
}

void put_back_old_database(HostsScene& scene) {
  const std::uint64_t id = scene.site.any_host();
  const SimRanges old = scene.site.server(id).ranges;
  storm_hosts(scene);
  scene.admin.settle();
  scene.site.crash(id);
  scene.site.tell(id, "gets its old database back");
  scene.site.server(id).ranges = old;
}

}  // namespace keel::sim
