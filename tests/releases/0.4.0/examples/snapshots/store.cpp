// Names and values in memory, with copy-on-write snapshots. Taking one copies a thousand pointers, however much data there
// is. While it is saved, commands go on: one that changes a bucket which is not saved yet copies that bucket first.
#include <array>
#include <iostream>
#include <keel/port/snapshot_source.hpp>
#include <keel/replica/lite.hpp>
#include <map>

class Store : public keel::SimpleMachine {
 public:
  std::string execute(const keel::Command& command) override {
    const bool valid = command.text().contains('=') && !command.text().contains('\n');
    return valid ? set(command.text()) : "expected NAME=VALUE";
  }

  std::string value_of(const std::string& name) const {
    const auto& bucket = buckets_[number_of(name)];
    return bucket && bucket->contains(name) ? bucket->at(name) : "";
  }

  keel::Result<std::unique_ptr<keel::SnapshotSource>> snapshot() override {
    return keel::make_snapshot_source([buckets = buckets_, next = std::size_t{0}]() mutable {
      std::string lines;
      while (lines.empty() && next < buckets.size()) {
        const auto bucket = std::move(buckets[next++]);  // given back when it is saved
        if (!bucket) continue;
        for (const auto& [name, value] : *bucket)
          lines += name + "=" + value + "\n";
      }
      return lines;
    });
  }

  void restore(std::unique_ptr<keel::SnapshotSource> source, keel::Index, keel::Completion<void> done) override {
    buckets_ = {};
    auto take = [this, rest = std::string()](std::string_view piece) mutable -> keel::Result<void> {
      rest += piece;
      std::size_t begin = 0;
      for (std::size_t end = 0; (end = rest.find('\n', begin)) != std::string::npos; begin = end + 1)
        set(std::string_view(rest).substr(begin, end - begin));
      rest.erase(0, begin);
      return {};
    };
    keel::read_snapshot(std::move(source), std::move(take), std::move(done));
  }

 private:
  using Bucket = std::map<std::string, std::string>;

  // Returns the old value.
  std::string set(std::string_view line) {
    const std::string name(line.substr(0, line.find('=')));
    std::shared_ptr<Bucket>& bucket = buckets_[number_of(name)];
    if (!bucket) bucket = std::make_shared<Bucket>();
    if (bucket.use_count() > 1) bucket = std::make_shared<Bucket>(*bucket);  // a snapshot needs the old one
    return std::exchange((*bucket)[name], line.substr(name.size() + 1));
  }

  // Not std::hash, which may differ between members: equal states must give equal snapshots.
  std::size_t number_of(std::string_view name) const {
    std::size_t number = 0;
    for (const char c : name)
      number = number * 31 + static_cast<unsigned char>(c);
    return number % buckets_.size();
  }

  std::array<std::shared_ptr<Bucket>, 1024> buckets_;
};

int main(int, char** argv) {  // store ID DIRECTORY
  Store store;
  const std::map<std::uint64_t, std::string> all{{1, "127.0.0.1:7111"}, {2, "127.0.0.1:7112"}, {3, "127.0.0.1:7113"}};
  auto replica =
      keel::Replica::open({.cluster = "store",
                           .id = std::stoull(argv[1]),
                           .members = all,
                           .directory = argv[2],
                           // Often, to show it: the default is 64 MiB.
                           .tune = [](keel::ReplicaSettings& settings) { settings.node.snapshot_log_bytes = 10'000; }},
                          store);
  if (!replica) return std::cerr << replica.error().message << "\n", 1;
  for (std::string line; std::getline(std::cin, line);) {  // NAME=VALUE sets and prints the old value, NAME reads
    if (line.contains('=')) {
      const auto old = replica->submit(line).get();
      std::cout << (old ? old->reply : old.error().message) << std::endl;
    } else {
      const auto value = replica->read([&] { return store.value_of(line); }).get();
      std::cout << (value ? *value : value.error().message) << std::endl;
    }
  }
}
