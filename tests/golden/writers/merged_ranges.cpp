// Writes the directory `1` of a keel::Host with merged ranges, as a crash leaves it. The merge of [b,c) and [c,d) is in the
// catalogue's snapshot, and that of [e,f) and [f,g) only in its log. Each new range has a key. Usage: merged_ranges FOLDER
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <cstdlib>

#include "keel/host.hpp"
#include "keel/rocksdb/rocksdb_ranges.hpp"
#include "range_commands.hpp"
#include "reserved_port.hpp"

#ifdef __clang_analyzer__  // the linter reads this file with today's headers
#include "server/admin/admin_client.hpp"
#else
#include "keel/replica/admin_client.hpp"
#endif

namespace {

std::atomic<long> clock_delay = 2L * 24 * 3600;  // in seconds

// Only ranges with ids such as hosts choose are merged.
constexpr std::uint64_t id_of(char first_key) { return 1'500'000'000 + first_key; }

void submit(const keel::Host& host, const std::string& key, const std::string& command) {
  while (true) {  // a new range takes a moment to start
    const keel::Result<keel::GroupStatus> found = host.find_range(key).get();
    const keel::Result<keel::Group> range = found ? host.group(found->info.id) : std::unexpected(found.error());
    if (range && range->submit(command).get()) return;
  }
}

void merge(const keel::Host& host, const std::string& first, const std::string& second) {
  for (const std::string& key : {first, second})
    submit(host, key, "del " + key);
  const auto has_merged = [&] {
    const keel::Result<keel::GroupStatus> found = host.find_range(second).get();
    return found && found->range->begin == first && !found->is_changing;
  };
  while (!has_merged()) {
  }
  submit(host, second, "set " + second + " merged");
}

std::uint64_t snapshot_of_catalogue(const keel::Host& host) {
  const std::string address = host.admin_address();
  const keel::AdminAddress port{.host = "127.0.0.1", .port = address.substr(address.find(':') + 1)};
  const std::string status = keel::ask_admin(port, "/status", {}, std::chrono::minutes(1)).value().body;
  const std::string_view field = R"("snapshot":)";
  return std::stoull(status.substr(status.find(field) + field.size()));
}

// The catalogue takes a snapshot after 4 MiB of log, which is too much for a golden file, or after a day. So the wall clock
// is two days late until then. Returns the snapshot's index.
std::uint64_t save_catalogue(keel::Host& host) {
  clock_delay = 0;
  for (const bool is_paused : {true, false})
    host.pause_placement(is_paused).get().value();
  while (snapshot_of_catalogue(host) == 0) {
  }
  return snapshot_of_catalogue(host);
}

}  // namespace

// Replaces the C library's function.
extern "C" int clock_gettime(clockid_t clock, timespec* time) noexcept {  // NOLINT(readability-inconsistent-*)
  const long result = syscall(SYS_clock_gettime, clock, time);
  if (result == 0 && clock == CLOCK_REALTIME) time->tv_sec -= clock_delay;
  return static_cast<int>(result);
}

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  const keel::test::ReservedPort port;
  keel::HostOptions options{.cluster = "shop",
                            .id = 1,
                            .hosts = {{1, "127.0.0.1:" + std::to_string(port.number())}},
                            .directory = std::filesystem::path(argv[1]) / "1"};
  options.ranges = keel::test::range_test_options();
  options.ranges->database = keel::rocksdb_ranges();
  options.ranges->merge_after = std::chrono::seconds(2);
  options.sessions.emplace();
  options.start = keel::Start::new_cluster;
  options.admin.listen = "127.0.0.1:0";
  options.segment_bytes = 1u << 20;
  keel::Host host = keel::Host::open(options).value();
  host.create_group({.id = 1, .voters = {1}, .range = keel::KeyRange()}).get().value();
  const keel::Group first = host.group(1).value();
  first.submit("add a add b add c add d add e add f add g").get().value();
  for (const char key : std::string_view("gfedcb"))
    first.split({.child = id_of(key), .key = {key}}).get().value();

  merge(host, "b", "c");
  const std::uint64_t snapshot = save_catalogue(host);
  merge(host, "e", "f");
  std::_Exit(snapshot_of_catalogue(host) == snapshot ? 0 : 1);
}
