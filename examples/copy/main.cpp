// Keeps an exact copy of a table while its keys are erased, and its ranges split and merge: copy DIRECTORY. The program
// fails if the copy ever differs. To stay short, it calls `value()`, which throws if a call has failed.
#include <chrono>
#include <iostream>
#include <keel/client.hpp>
#include <keel/host.hpp>
#include <keel/rocksdb/rocksdb_ranges.hpp>
#include <map>
#include <sstream>
#include <stdexcept>
#include <thread>

namespace {

using namespace std::chrono_literals;

const keel::KeyRange table{"t/", "t0"};  // all keys that begin with "t/"

// A command is "put KEY VALUE" or "erase FIRST END".
struct Change {
  explicit Change(std::string_view command) { std::istringstream(std::string(command)) >> verb >> key >> rest; }
  std::string verb, key, rest;
};

keel::Result<keel::Reply> execute(keel::RangeBatch& batch, const keel::Command& command) {
  const Change change(command.text());
  if (change.verb == "put") {
    batch.put(change.key, change.rest);
    return "ok";
  }
  const keel::KeyRange keys = keel::KeyRange{change.key, change.rest}.intersection(batch.range());
  batch.erase_range(change.key, keys.end);
  return keys.end;  // the next range goes on from there
}

// A real copy stores its positions in the same transaction as its values.
struct Copy {
  std::map<std::string, std::string> values;
  std::vector<keel::RangePosition> positions;

  void erase(const keel::KeyRange& keys) {
    if (!keys.is_empty()) values.erase(values.lower_bound(keys.begin), values.lower_bound(keys.end));
  }
  void apply(const keel::KeyBatch& batch) {
    for (const keel::KeyRange& keys : batch.cleared)
      erase(keys);
    values.insert(batch.pairs.begin(), batch.pairs.end());
    for (const keel::FollowedCommand& command : batch.commands) {
      const Change change(command.text());
      if (change.verb == "put") values[change.key] = change.rest;
      if (change.verb == "erase") erase(keel::KeyRange{change.key, change.rest}.intersection(batch.keys));
    }
  }
};

void catch_up(keel::Client& client, Copy& copy) {
  keel::KeyConsumer consumer = client.for_range(table).follow({
      .key_of = [](std::string_view command) { return Change(command).key; },
      .positions = copy.positions,
      .loads_state = true,
      .name = "copy",
      .wait = 0s,
  });
  for (bool has_more = true; has_more;) {
    const keel::KeyBatch batch = consumer.next().get().value();
    copy.apply(batch);
    copy.positions = consumer.positions();
    has_more = !batch.is_empty();
  }
}

// The rest of the program changes the table, and checks the copy.

std::string list_pairs(const keel::RangeReader& range, std::string_view /*query*/) {
  std::string text;
  for (const auto& [key, value] : range.scan_page({}).pairs)
    text += key + " " + value + "\n";
  return text;
}

std::string key_number(int number) { return table.begin + std::to_string(1000 + number); }

void fill(keel::Client& client, int first, int end, char letter) {
  for (int number = first; number < end; ++number)
    client.for_key(key_number(number))
        .submit("put " + key_number(number) + " " + std::string(500, letter))
        .get()
        .value();
}

void erase(keel::Client& client, std::string first, const std::string& end) {
  while (first != end)
    first = client.for_key(first).submit("erase " + first + " " + end).get().value().reply;
}

void await_ranges(const keel::Host& host, std::uint64_t least, std::uint64_t most) {
  for (;; std::this_thread::sleep_for(50ms)) {
    const std::uint64_t ranges = host.groups({.limit = 0}).get().value().in_cluster;
    if (ranges >= least && ranges <= most) return;
  }
}

void check(keel::Client& client, Copy& copy, std::string_view when) {
  catch_up(client, copy);
  std::map<std::string, std::string> stored;
  for (std::optional<keel::KeyRange> rest = table; rest;) {
    const keel::RangeAnswer page = client.for_range(*rest).read("").get().value();
    std::istringstream text(page.text);
    for (std::string key, value; text >> key >> value;)
      stored[key] = value;
    rest = page.rest;
  }
  if (copy.values != stored) throw std::runtime_error("the copy differs " + std::string(when));
  std::cout << when << ", the copy has the table's " << stored.size() << " keys\n";
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) {
    std::cerr << "usage: copy DIRECTORY\n";
    return 2;
  }
  keel::HostOptions options{.cluster = "copy", .id = 1, .hosts = {{1, "127.0.0.1:26761"}}, .directory = argv[1]};
  options.clients.listen = "127.0.0.1:26762";
  options.ranges = keel::RangeOptions{.database = keel::rocksdb_ranges(), .execute = execute, .answer = list_pairs};
  options.ranges->split_bytes = 16 << 10;  // these two are tiny, so that the program ends soon
  options.ranges->merge_after = 500ms;
  keel::Host host = keel::Host::open(options).value();
  host.create_group({.id = 1, .voters = {1}, .range = keel::KeyRange()}).get().value();
  keel::Client client = keel::Client::open({.servers = {options.clients.listen}, .cluster = "copy"}).value();

  Copy copy;
  check(client, copy, "at first");
  fill(client, 0, 200, 'a');
  await_ranges(host, 6, 200);
  erase(client, key_number(20), key_number(120));
  check(client, copy, "after splits and an erasure");

  erase(client, table.begin, table.end);
  await_ranges(host, 1, 2);
  fill(client, 175, 200, 'b');
  erase(client, key_number(50), key_number(190));
  check(client, copy, "after merges and another erasure");
}
