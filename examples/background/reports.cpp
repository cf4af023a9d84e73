// Renders a report for each line of input, which takes longer than an election timeout. The leader publishes their number.
#include <chrono>
#include <condition_variable>
#include <iostream>
#include <keel/replica/lite.hpp>
#include <mutex>
#include <sstream>
#include <syncstream>
#include <thread>

using namespace std::chrono_literals;

// Goes with a command to the state machine of the replica that has submitted it.
struct Order {
  std::chrono::steady_clock::time_point placed = std::chrono::steady_clock::now();
  std::chrono::duration<double> waited{};
};

struct Reports : keel::SimpleMachine {
  std::string execute(const keel::Command& command) override {
    if (auto* order = static_cast<Order*>(command.context.get()))
      order->waited = std::chrono::steady_clock::now() - order->placed;
    std::this_thread::sleep_for(1200ms);  // stands for the rendering
    return "report " + std::to_string(++count) + " on " + std::string(command.text());
  }
  std::optional<std::string> save() const override { return std::to_string(count); }
  bool load(std::string_view state) override { return bool(std::istringstream(std::string(state)) >> count); }
  std::uint64_t count = 0;
};

// Stands for a write to another system, which refuses a token below the highest that it has seen.
void publish(std::uint64_t count, std::uint64_t token) {
  std::osyncstream(std::cout) << "published " << count << " with token " << token << std::endl;
}

int main(int argc, char** argv) {
  if (argc < 4) return std::cerr << "usage: reports ID DIRECTORY ADDRESS...\n", 2;
  keel::ReplicaOptions options{.cluster = "reports", .id = std::stoull(argv[1]), .members = {}, .directory = argv[2]};
  for (int i = 3; i < argc; ++i)
    options.members[options.members.size() + 1] = argv[i];

  Reports reports;
  options.machine_thread = true;
  auto replica = keel::Replica::open(options, reports);
  if (!replica) return std::cerr << replica.error().message << "\n", 1;

  auto job = replica->while_leading([&](std::stop_token stop, const keel::Leadership& lead) {
    std::mutex mutex;
    std::unique_lock lock(mutex);
    std::condition_variable_any pause;
    while (!stop.stop_requested()) {
      const auto count = replica->read([&] { return reports.count; }).get();
      if (count) publish(*count, lead.token);
      pause.wait_for(lock, stop, 500ms, [] { return false; });  // a stop ends it at once
    }
  });

  for (std::string subject; std::getline(std::cin, subject);) {
    const auto order = std::make_shared<Order>();
    const auto report = replica->submit(subject, order, {.timeout = 1min}).get();
    if (report) std::clog << "the order waited " << order->waited.count() << " s\n";
    std::osyncstream(std::cout) << (report ? report->reply : report.error().message) << std::endl;
  }
}
