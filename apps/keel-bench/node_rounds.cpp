#include "keel-bench/node_rounds.hpp"

#include <array>

#include <fmt/format.h>

#include "keel-bench/limits.hpp"
#include "keel-bench/members.hpp"
#include "keel-bench/parts.hpp"
#include "keel-bench/rounds.hpp"

namespace bench {
namespace {

struct Comparison {
  const char* who;
  Way way;
  std::size_t in_flight;
  const char* wanted;
  const char* base = "Node::submit";
};
constexpr std::array comparisons{
    Comparison{"Replica", Way::replica, 1, ""},
    Comparison{"Replica on a follower", Way::follower, 1, ""},
    Comparison{"Client", Way::client, 1, ""},
    Comparison{"Replica", Way::replica, 256, "aim: at least 0.9"},
    Comparison{"Replica", Way::replica, 64, "aim: at least 0.9"},
    Comparison{"Replica::submit_all", Way::all, 64, ""},
    Comparison{"Replica on a follower", Way::follower, 64, "aim: at least 0.75"},
    Comparison{"Client", Way::client, 64, "aim: at least 0.75"},
    Comparison{"Replica, a thread each", Way::futures, 64, "aim: at least 0.6"},
    Comparison{"Replica in a session", Way::session, 64, "aim: at least 0.85"},
    Comparison{"Replica with ten consumers", Way::followed, 1, "aim: more than 0.8", "Replica"},
    Comparison{"Replica with ten consumers", Way::followed, 64, "aim: more than 0.8", "Replica"},
    Comparison{"Replica with ten consumers of a Client", Way::followed_remotely, 64, "", "Replica"}};

class NodeRounds {
 public:
  NodeRounds(const Load& load, Report& report) : load_(load), report_(report) {}

  void core(const std::string& who, const std::string& program) {
    for (const Row& row : run_part("core", 1, program))
      add(who, row.load, row.median);
  }

  void nodes(const std::string& who, const std::string& program, const std::filesystem::path& folder) {
    ThreeMembers members({.folder = folder, .program = program});
    const bool on_disk = !in_memory(folder);
    const double seconds = on_disk ? load_.seconds : load_.seconds / 2;  // these logs are never compacted
    if (on_disk) add(who, "64 in flight, fresh", members.run(64, seconds, load_.value));
    members.warm_up(load_.value, 5 * seconds);
    for (const std::size_t in_flight : {64u, 256u, 1u})
      add(who, fmt::format("{} in flight", in_flight), members.run(in_flight, seconds, load_.value));
  }

  // What users call, and Node::submit in the same cluster. They take turns in short slices: a log creates its next file at regular
  // distances, and a long run of one way would always pay for the run before it.
  void ways(const std::filesystem::path& folder) {
    constexpr int slices = 10;
    const auto run = [&](ThreeMembers& members, const std::string& who, std::size_t in_flight, Way way) {
      add(who, fmt::format("{} in flight", in_flight),
          members.run(in_flight, load_.seconds / slices, load_.value, way));
    };
    ThreeMembers plain({.folder = folder});
    ThreeMembers with_sessions({.folder = folder, .store = "sessions"});
    plain.warm_up(load_.value, 5 * load_.seconds);
    with_sessions.warm_up(load_.value, 5 * load_.seconds);
    for (int slice = 0; slice < slices; ++slice) {
      for (const Comparison& each : comparisons) {
        if (each.way == Way::replica) run(plain, "Node::submit", each.in_flight, Way::node);
        run(each.way == Way::session ? with_sessions : plain, each.who, each.in_flight, each.way);
      }
    }
  }

  // Both clusters run all the time, and take turns in short slices.
  void with_and_without_tls(const std::filesystem::path& folder) {
    constexpr int slices = 10;
    ThreeMembers plain({.folder = folder});
    ThreeMembers encrypted({.folder = folder, .has_tls = true});
    plain.warm_up(load_.value, 5 * load_.seconds);
    encrypted.warm_up(load_.value, 5 * load_.seconds);
    for (int slice = 0; slice < slices; ++slice) {
      add("Replica", "64 in flight", plain.run(64, load_.seconds / slices, load_.value, Way::replica));
      add("Replica with TLS", "64 in flight", encrypted.run(64, load_.seconds / slices, load_.value, Way::replica));
    }
  }

  void machine(const std::filesystem::path& folder) {
    Sample sample;
    for (const std::size_t in_flight : {64u, 256u, 1u}) {
      sample.per_second = bare_writes(folder, in_flight, load_.value, load_.seconds / 4);
      add("bare durable writes", fmt::format("{} in flight", in_flight), sample);
    }
    sample.per_second = bare_round_trips(load_.seconds / 4);
    add("bare round trips", "1 in flight", sample);
  }

  void add_ratios() {
    ratio("node", "64 in flight", "node, data in memory", "64 in flight", "aim: at least 0.5");
    ratio("node", "256 in flight", "node, data in memory", "256 in flight", "aim: at least 0.6");
    ratio("node", "64 in flight, fresh", "node", "64 in flight", "aim: at least 0.95");
    for (const char* load : {"1 in flight", "64 in flight", "256 in flight"})
      ratio("node", load, "bare durable writes", load,
            load == std::string_view("64 in flight") ? "aim: at least 0.65" : "");
    for (const Comparison& each : comparisons) {
      const std::string load = fmt::format("{} in flight", each.in_flight);
      ratio(each.who, load.c_str(), each.base, load.c_str(), each.wanted);
    }
    ratio("keelkv", "64 clients", "bare durable writes", "64 in flight", "");
  }

 private:
  void add(const std::string& who, const std::string& load, const Sample& sample) {
    add_run(report_, who, load, sample);
  }

  void ratio(const char* who, const char* load, const char* base, const char* base_load, const char* wanted) {
    add_rate_ratio(report_.ratios, fmt::format("{}, {} / {}, {}", who, load, base, base_load), find(report_, who, load),
                   find(report_, base, base_load), wanted);
  }

  const Load& load_;
  Report& report_;
};

}  // namespace

void run_tls_rounds(const Load& load, int rounds, const std::filesystem::path& folder, Report& report) {
  NodeRounds measured(load, report);
  for (int round = 1; round <= rounds; ++round) {
    fmt::print(stderr, "round {} of {}: Replica with and without TLS\n", round, rounds);
    measured.with_and_without_tls(folder);
  }
}

void run_node_rounds(const Load& load, int rounds, const std::filesystem::path& folder,
                     const std::filesystem::path& other, Report& report) {
  const std::filesystem::path memory = "/dev/shm";
  const bool has_memory = in_memory(memory) && std::filesystem::space(memory).available > std::uint64_t{4} << 30;
  if (!has_memory) report.notes.emplace_back("skipped nodes with data in memory: /dev/shm has less than 4 GiB free");
  const std::string own = built_program("keel-bench");
  NodeRounds measured(load, report);
  for (int round = 1; round <= rounds; ++round) {
    fmt::print(stderr, "round {} of {}: core and nodes\n", round, rounds);
    measured.core("core", own);
    if (!other.empty()) measured.core(of_other_build("core"), other / "keel-bench");
    measured.nodes("node", own, folder);
    if (!other.empty()) measured.nodes(of_other_build("node"), other / "keel-bench", folder);
    measured.ways(folder);
    if (has_memory) measured.nodes("node, data in memory", own, memory);
    measured.machine(folder);
  }
  measured.add_ratios();
}

}  // namespace bench
