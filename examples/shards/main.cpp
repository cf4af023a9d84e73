// A key-value service whose ranges of keys are groups. They split as they grow, and the hosts place their replicas.
//   shards ID DIRECTORY    hosts 1 to 3 found the cluster; 4 to 9 join it
// Type "set KEY VALUE", "get KEY" or "groups". A host that does not have the key's range names those that do.
#include <algorithm>
#include <iostream>
#include <keel/host.hpp>
#include <keel/port/simple_machine.hpp>
#include <keel/port/snapshot_source.hpp>
#include <sstream>
#include <thread>

namespace {

constexpr std::size_t most_keys = 50;  // of a range

// The keys from the group's data up to `end_`. A command is "KEY VALUE".
class Shard : public keel::SimpleMachine, public keel::Splittable {
 public:
  std::string execute(const keel::Command& command) override {
    std::string key;
    std::string value;
    std::istringstream(std::string(command.text())) >> key >> value;
    if (!owns(key)) return "retry";
    values_[key] = value;
    return "ok";
  }
  [[nodiscard]] std::string get(const std::string& key) const {
    if (!owns(key)) return "retry";
    return values_.contains(key) ? "= " + values_.at(key) : "none";
  }
  // Empty while the range is small.
  [[nodiscard]] std::string middle() const {
    return values_.size() <= most_keys ? "" : std::next(values_.begin(), std::ssize(values_) / 2)->first;
  }

  keel::Result<std::unique_ptr<keel::SnapshotSource>> split(const keel::GroupInfo& info) override {
    if (!owns(info.data)) return keel::fail(keel::ErrorCode::invalid, "this range has been split there already");
    Shard child;
    child.end_ = std::exchange(end_, info.data);
    child.values_.insert(values_.lower_bound(end_), values_.end());
    values_.erase(values_.lower_bound(end_), values_.end());
    return keel::make_snapshot_source([state = child.text()]() mutable { return std::exchange(state, {}); });
  }

  [[nodiscard]] std::optional<std::string> save() const override { return text(); }
  bool load(std::string_view state) override {
    std::istringstream lines{std::string(state)};
    std::getline(lines, end_);
    values_.clear();
    for (std::string key; lines >> key;)
      lines >> values_[key];
    return true;
  }

 private:
  // A range may have been split since the caller looked it up, so only the machine can tell.
  [[nodiscard]] bool owns(const std::string& key) const { return end_.empty() || key < end_; }
  [[nodiscard]] std::string text() const {
    std::string lines = end_ + "\n";
    for (const auto& [key, value] : values_)
      lines.append(key).append(" ").append(value).append("\n");
    return lines;
  }

  std::string end_;  // empty: there is none
  std::map<std::string, std::string> values_;
};

std::vector<keel::GroupStatus> ranges_of(const keel::Host& host) {
  return host.groups({.limit = 10'000}).get().value_or(keel::GroupList()).groups;
}

void split_if_large(const keel::Group& group) {
  const std::string middle = group.read<Shard>([](const Shard& shard) { return shard.middle(); }).get().value_or("");
  if (middle.empty()) return;
  const std::uint64_t id = std::hash<std::string>()(middle) / 4 + 2;  // the same for a repetition
  group.split({.child = id, .data = middle}).wait();
}

// Each step can be repeated, so one that fails is simply found again.
void look_after(keel::Host& host, std::uint64_t self) {
  const std::vector<keel::GroupStatus> ranges = ranges_of(host);
  if (ranges.empty()) host.create_group({.id = 1}).wait();
  for (const keel::GroupStatus& range : ranges) {
    const auto group = host.group(range.info.id);
    if (group && range.leader == self) split_if_large(*group);
  }
}

std::string summary_of(const keel::GroupList& list) {
  const keel::PlacementStatus& placement = list.placement;
  const bool rests = placement.is_on && placement.moving == 0 && placement.next.empty() && !placement.problem;
  return std::to_string(list.here) + " of " + std::to_string(list.in_cluster) +
         " ranges are here; dead hosts: " + std::to_string(placement.dead.size()) + (rests ? "; at rest" : "");
}

std::string answer(const keel::Host& host, const std::string& line) {
  std::string verb;
  std::string key;
  std::string value;
  std::istringstream(line) >> verb >> key >> value;
  if (verb == "groups") return summary_of(host.groups().get().value_or(keel::GroupList()));
  std::vector<keel::GroupStatus> ranges = ranges_of(host);
  if (key.empty() || verb != (value.empty() ? "get" : "set")) return "expected: set KEY VALUE | get KEY | groups";
  std::erase_if(ranges, [&](const keel::GroupStatus& each) { return each.info.data > key; });
  if (ranges.empty()) return "retry";
  const keel::GroupStatus range =
      std::ranges::max(ranges, {}, [](const keel::GroupStatus& each) { return each.info.data; });
  const auto group = host.group(range.info.id);
  if (!group) {
    std::string hosts = "ask";
    for (const std::uint64_t voter : range.voters)
      hosts += " " + std::to_string(voter);
    return hosts;
  }
  if (verb == "get")
    return group->read<Shard>([&](const Shard& shard) { return shard.get(key); }).get().value_or("retry");
  const auto applied = group->submit(key + " " + value).get();
  return applied ? applied->reply : "retry";
}

}  // namespace

int main(int argc, char** argv) {
  const std::uint64_t id = argc == 3 ? std::strtoull(argv[1], nullptr, 10) : 0;
  if (id < 1 || id > 9) return std::cerr << "usage: shards ID DIRECTORY, with an ID from 1 to 9\n", 2;
  keel::HostOptions options{.cluster = "shards",
                            .id = id,
                            .hosts = {{1, "127.0.0.1:7701"}, {2, "127.0.0.1:7702"}, {3, "127.0.0.1:7703"}},
                            .directory = argv[2],
                            .make_machine = [](const keel::GroupInfo&) { return std::make_unique<Shard>(); },
                            .admin = {.listen = "127.0.0.1:" + std::to_string(7710 + id)}};
  options.placement =
      keel::PlacementOptions{.zone = "rack" + std::to_string(id), .dead_after = std::chrono::seconds(5)};
  if (id > 3) {
    options.hosts = {{id, "127.0.0.1:" + std::to_string(7700 + id)}};
    options.join_through = {"127.0.0.1:7711", "127.0.0.1:7712", "127.0.0.1:7713"};
  }
  auto host = keel::Host::open(options);
  if (!host) return std::cerr << host.error().message << "\n", 1;
  const std::jthread keeper([&](const std::stop_token& stop) {
    for (; !stop.stop_requested(); std::this_thread::sleep_for(std::chrono::milliseconds(500)))
      look_after(*host, id);
  });
  for (std::string line; std::getline(std::cin, line);)
    std::cout << answer(*host, line) << std::endl;
  host->close();  // ends the call that the keeper waits for
}
