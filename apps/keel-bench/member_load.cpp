#include "keel-bench/member_load.hpp"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <deque>
#include <fstream>
#include <optional>
#include <thread>
#include <vector>

#include <fmt/format.h>

#include "keel-bench/load.hpp"
#include "keel/client.hpp"
#include "keel/replica.hpp"

namespace bench {
namespace {

// Ten consumers that follow a replica's log from its present end, each on a thread of its own. Not for the replica's
// thread.
class TenConsumers {
 public:
  TenConsumers(keel::Replica& replica, bool use_client);
  ~TenConsumers();
  TenConsumers(const TenConsumers&) = delete;
  TenConsumers& operator=(const TenConsumers&) = delete;

  // Waits a second at most. A run counts only if each consumer has got all that the replica has applied.
  [[nodiscard]] bool have_kept_up() const;

 private:
  [[nodiscard]] keel::Index applied() const;

  keel::Replica& replica_;
  std::optional<keel::Client> client_;
  std::deque<keel::Consumer> consumers_;
  std::atomic<std::size_t> bytes_ = 0;  // so that the commands are looked at
  std::vector<std::jthread> threads_;
};

TenConsumers::TenConsumers(keel::Replica& replica, bool use_client) : replica_(replica) {
  if (use_client) client_ = keel::Client::open({.servers = {replica.client_address()}, .cluster = "bench"}).value();
  const keel::Index from = applied().next();
  while (consumers_.size() < 10) {
    keel::Consumer& consumer = consumers_.emplace_back(client_ ? client_->follow(from) : replica.follow(from));
    threads_.emplace_back([this, &consumer] {
      while (const auto batch = consumer.next().get()) {
        std::size_t bytes = 0;
        for (const keel::FollowedCommand& command : *batch)
          bytes += command.bytes.size();
        bytes_ += bytes;
      }
    });
  }
}

TenConsumers::~TenConsumers() {
  for (keel::Consumer& consumer : consumers_)
    consumer.close();
}

bool TenConsumers::have_kept_up() const {
  const auto is_done = [last = applied()](const keel::Consumer& each) { return each.position() > last; };
  for (int tries = 0; tries < 1000 && !std::ranges::all_of(consumers_, is_done); ++tries)
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  return std::ranges::all_of(consumers_, is_done);
}

keel::Index TenConsumers::applied() const { return replica_.status().get().value().raft.applied; }

}  // namespace

using keel::Applied;
using keel::Result;

std::uint64_t written_bytes() {
  std::ifstream numbers("/proc/self/io");
  std::string name;
  std::uint64_t value = 0;
  while (numbers >> name >> value && name != "write_bytes:") {
  }
  return value;
}

MemberLoad::MemberLoad(keel::Replica& replica, Way way, std::size_t in_flight, double seconds, std::size_t payload)
    : replica_(replica),
      in_flight_(in_flight),
      command_(payload, 'x'),
      syncs_before_(replica.node().status().log.syncs),
      written_before_(written_bytes()),
      until_(began_ + std::chrono::duration_cast<Clock::duration>(std::chrono::duration<double>(seconds))),
      callers_(way == Way::node || way == Way::futures ? in_flight : 1) {
  latencies_.reserve(1 << 20);
  for (std::size_t left = callers_; left > 0; --left) {
    if (way == Way::node) {
      submit_to_node();
      continue;
    }
    threads_.emplace_back([this, way] {
      call(way);
      --callers_;
    });
  }
}

bool MemberLoad::record(Clock::time_point sent, bool has_succeeded) {
  const std::scoped_lock lock(mutex_);
  ended_ = Clock::now();
  if (has_succeeded) latencies_.push_back(ended_ - sent);
  if (!has_succeeded) ++failures_;
  if (ended_ >= until_) is_ending_ = true;
  return has_succeeded && !is_ending_;
}

void MemberLoad::submit_to_node() {
  replica_.node().submit(std::as_bytes(std::span(command_)), {},
                         [this, sent = Clock::now()](const Result<Applied>& result) {
                           if (record(sent, result.has_value())) return submit_to_node();
                           --callers_;
                         });
}

void MemberLoad::call(Way way) {
  if (way == Way::futures) return call_with_futures();
  if (way == Way::all) return call_all_at_once();
  if (way == Way::followed || way == Way::followed_remotely) return call_while_followed(way == Way::followed_remotely);
  const auto call_if_open = [this](auto opened) { opened ? call_with_callbacks(*opened) : void(record({}, false)); };
  if (way == Way::session) return call_if_open(replica_.open_session().get());
  if (way == Way::client)
    return call_if_open(keel::Client::open({.servers = {replica_.client_address()}, .cluster = "bench"}));
  call_with_callbacks(replica_);
}

template <class Target>
void MemberLoad::call_with_callbacks(Target& target) {
  const auto submit = [&](Window& window) {
    target.submit(command_, {}, [this, &window, sent = Clock::now()](const Result<Applied>& result) {
      record(sent, result.has_value());
      window.answer(result ? nullptr : &result.error());
    });
  };
  const auto goes_on = [this](std::size_t sent) { return sent < in_flight_ || !is_ending_; };
  (void)Window(in_flight_).keep_full(submit, goes_on);  // `record` has counted the failures
}

void MemberLoad::call_while_followed(bool use_client) {
  const TenConsumers consumers(replica_, use_client);
  call_with_callbacks(replica_);
  if (!consumers.have_kept_up()) record({}, false);
}

void MemberLoad::call_with_futures() {
  for (bool goes_on = true; goes_on;) {
    const auto sent = Clock::now();
    goes_on = record(sent, replica_.submit(command_).get().has_value());
  }
}

void MemberLoad::call_all_at_once() {
  for (bool goes_on = true; goes_on;) {
    const auto sent = Clock::now();
    const auto results = replica_.submit_all(std::vector(in_flight_, command_)).get();
    for (std::size_t i = 0; i < in_flight_; ++i)
      goes_on = record(sent, results && (*results)[i]);
  }
}

std::string MemberLoad::figures() {
  const std::scoped_lock lock(mutex_);
  const double seconds = std::chrono::duration<double>(ended_ - began_).count();
  std::ranges::sort(latencies_);
  const auto microseconds_at = [&](double share) {
    if (latencies_.empty()) return 0.0;
    const auto at = static_cast<std::size_t>(share * static_cast<double>(latencies_.size() - 1));
    return std::chrono::duration<double, std::micro>(latencies_[at]).count();
  };
  return fmt::format("figures {:.3f} {:.0f} {:.1f} {:.1f} {} {} {}", seconds,
                     static_cast<double>(latencies_.size()) / seconds, microseconds_at(0.5), microseconds_at(0.99),
                     replica_.node().status().log.syncs - syncs_before_, written_bytes() - written_before_, failures_);
}

}  // namespace bench
