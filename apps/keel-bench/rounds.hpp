#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "keel-bench/row.hpp"
#include "keel-bench/servers.hpp"

namespace bench {

struct NamedLoad {
  std::string name;
  Load load;
};

// One contender and its loads. Each round starts new servers, warms them up, and runs the loads one after the other.
struct Plan {
  Contender contender;
  std::vector<NamedLoad> loads;
};

// Runs every contender in every round, so that other load on the machine affects all of them alike. Adds a row for each
// load. Throws std::runtime_error on failure.
void run_rounds(const std::vector<Plan>& plans, int rounds, const std::filesystem::path& folder, Report& report);

// Adds the ratio of two throughputs, unless a row is null or had failed commands.
void add_rate_ratio(std::vector<Ratio>& ratios, const std::string& what, const Row* ours, const Row* theirs,
                    const std::string& wanted);
// The name of the rows that were measured with --against.
[[nodiscard]] inline std::string of_other_build(const std::string& who) { return who + ", other build"; }
// Adds the ratio of each row to the same one of the other build.
void compare_builds(Report& report);
// The ratios of keelkv to its peers. Servers that were not measured or had failed commands get no ratio.
[[nodiscard]] std::vector<Ratio> ratios_of(const Report& report);
// The ratios of reads at each level, with the loads that `read_loads` names.
[[nodiscard]] std::vector<Ratio> read_ratios_of(const Report& report);
// Writes, so that the keys exist, and then reads at each level.
[[nodiscard]] std::vector<NamedLoad> read_loads(Load load, bool has_leases);
// Adds a note for each server that has no ratios because of failed commands.
void note_failures(Report& report);
// Adds a note if other processes used more than 5 % of the machine.
void note_other_load(Report& report);

}  // namespace bench
