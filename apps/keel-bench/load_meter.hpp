#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "keel-bench/row.hpp"

namespace bench::sustained {

// A load of commands that each overwrite a key.
struct LoadPlan {
  std::size_t in_flight = 64;  // at most
  double rate = 0;             // commands per second; 0: each answer makes the next command due
  double seconds = 30;
  std::uint64_t commands = 0;  // ends the load before its time; 0: no limit
  std::uint64_t keys = 1;      // 0: all commands are equal, for members without state
  std::size_t command_bytes = 256;
  double read_share = 0;  // of the calls are linearizable reads in place of commands
};

// Decides when the commands of a load are due, and measures their answers. It has no clock or thread.
//
// A latency begins when the command is due, however late it is sent and however often it fails. Otherwise a cluster
// that stops would stop the measurement too (coordinated omission): at 1,000 per second, a pause of 1 s delays 1,000
// commands, and not only the 64 in flight.
class LoadMeter {
 public:
  using Time = std::chrono::steady_clock::time_point;
  struct Ticket {
    std::uint64_t number = 0;
    Time due;
  };

  LoadMeter(const LoadPlan& plan, Time now) : plan_(plan), began_(now), last_success_(now) {}

  // The commands to send now. Each must end in `succeed` or `fail`.
  [[nodiscard]] std::vector<Ticket> take_due(Time now);
  void succeed(const Ticket& ticket, Time now);
  // The command will be sent again.
  void fail(const Ticket& ticket, std::string_view error);

  [[nodiscard]] bool is_over(Time now) const;
  // Once it is over. A command that was due and got no answer counts with the time that it has waited.
  [[nodiscard]] Sample figures(Time now) const;

 private:
  [[nodiscard]] Time after(double seconds) const;
  [[nodiscard]] Time due_at_rate(std::uint64_t number) const { return after(static_cast<double>(number) / plan_.rate); }
  [[nodiscard]] bool is_planned(std::uint64_t number) const { return plan_.commands == 0 || number < plan_.commands; }

  LoadPlan plan_;
  Time began_;
  Time end_ = after(plan_.seconds);
  Time last_success_;
  Time::duration longest_pause_{};
  std::uint64_t next_ = 0;
  std::size_t in_flight_ = 0;
  std::vector<Ticket> failed_;
  LoadResult result_;
};

}  // namespace bench::sustained
