// Commands that take long: each is a number, and its reply is how many primes there are below it. Another thread counts, so
// the replica goes on sending heartbeats and replicating. The state is the sum of all replies.
#include <iostream>
#include <keel/port/snapshot_source.hpp>
#include <keel/replica.hpp>
#include <thread>

#include <boost/asio/post.hpp>
#include <boost/asio/thread_pool.hpp>

namespace {

std::uint64_t count_primes(const std::string& limit) {
  const std::uint64_t end = std::min(std::strtoull(limit.c_str(), nullptr, 10), 100'000'000ull);  // bounds the work
  std::uint64_t count = 0;
  for (std::uint64_t number = 2; number < end; ++number) {
    std::uint64_t divisor = 2;
    while (divisor * divisor <= number && number % divisor != 0)
      ++divisor;
    count += divisor * divisor > number ? 1 : 0;
  }
  return count;
}

class Primes : public keel::StateMachine {
 public:
  explicit Primes(boost::asio::io_context& loop) : loop_(loop) {}

  keel::Index applied() override { return keel::Index(0); }
  bool state_is_in_memory() const override { return true; }

  void apply(std::span<keel::Command> commands, keel::Index, keel::Completion<keel::Replies> done) override {
    std::vector<std::string> limits;  // copied, because the replica may be closed while the worker runs
    for (const keel::Command& command : commands)
      limits.emplace_back(command.text());
    boost::asio::post(worker_, [this, limits = std::move(limits), done = std::move(done)]() mutable {
      std::vector<std::uint64_t> counts(limits.size());
      std::ranges::transform(limits, counts.begin(), count_primes);
      boost::asio::post(loop_, [this, counts = std::move(counts), done = std::move(done)]() mutable {
        keel::Replies replies;  // on the replica's thread again, where queries read the state
        for (const std::uint64_t count : counts) {
          sum_ += count;
          replies.push_back(std::to_string(count));
        }
        done(std::move(replies));
      });
    });
  }

  keel::Result<std::unique_ptr<keel::SnapshotSource>> snapshot() override {
    return keel::make_snapshot_source([rest = std::to_string(sum_)]() mutable { return std::exchange(rest, {}); });
  }

  void restore(std::unique_ptr<keel::SnapshotSource> source, keel::Index, keel::Completion<void> done) override {
    sum_ = 0;
    const auto take = [this](std::string_view digits) -> keel::Result<void> {
      for (const char digit : digits)
        sum_ = sum_ * 10 + static_cast<std::uint64_t>(digit - '0');
      return {};
    };
    keel::read_snapshot(std::move(source), take, std::move(done));
  }

  std::uint64_t sum() const { return sum_; }

 private:
  boost::asio::io_context& loop_;
  std::uint64_t sum_ = 0;
  boost::asio::thread_pool worker_{1};  // last, so that it is joined first
};

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) return std::cerr << "usage: primes DIRECTORY\n", 2;
  keel::ReplicaOptions options{.cluster = "primes", .id = 1, .members = {{1, "127.0.0.1:7171"}}, .directory = argv[1]};
  options.tune = [](keel::ReplicaSettings& settings) {
    settings.log.segment_bytes = 1u << 20;
    settings.node.max_apply_entries = 1;  // a reply waits for its whole batch
  };
  boost::asio::io_context loop;
  Primes primes(loop);
  auto replica = keel::Replica::open(options, primes, loop);
  if (!replica) return std::cerr << replica.error().message << "\n", 1;
  std::thread thread([&] { loop.run(); });

  constexpr auto timeout = std::chrono::minutes(2);
  for (std::string line; std::cin >> line;) {  // a number, or "sum"
    if (line == "sum") {
      const auto sum = replica->read([&] { return std::to_string(primes.sum()); }, {.timeout = timeout}).get();
      std::cout << (sum ? *sum : sum.error().message) << std::endl;
    } else {
      const auto count = replica->submit(line, {.timeout = timeout}).get();
      std::cout << (count ? count->reply : count.error().message) << std::endl;
    }
  }
  replica->close();
  loop.stop();
  thread.join();
}
