#pragma once

#include <string>

#include <CLI/CLI.hpp>

// Each benchmark adds its subcommand, which measures and prints a table, or JSON lines with --json.
void add_core_bench(CLI::App& app);
void add_node_bench(CLI::App& app);
void add_sustained_bench(CLI::App& app);
void add_ratios_bench(CLI::App& app);
void add_catchup_bench(CLI::App& app);
void add_check_bench(CLI::App& app);
void add_c_bench(CLI::App& app);
void add_python_bench(CLI::App& app);
inline constexpr const char* python_load = "apps/keel-bench/python_load.py";  // in a checkout; that benchmark runs it
void add_groups_bench(CLI::App& app);
void add_counts_bench(CLI::App& app);
void add_sim_bench(CLI::App& app);
void add_peer_benches(CLI::App& app);
void add_server_commands(CLI::App& app);  // hidden: the processes of a Cluster

// Adds an option whose help shows its present value as the default.
CLI::Option* add_setting(CLI::App* command, const char* flag, auto& value, const char* help) {
  return command->add_option(flag, value, help)->capture_default_str();
}
inline void add_runs_flag(CLI::App* command, int& runs, const std::string& what = "runs") {
  command->add_option("--runs", runs, "Number of " + what + "; the median is reported")
      ->check(CLI::Range(1, 1000))
      ->capture_default_str();
}
inline void add_folder_flag(CLI::App* command, std::string& folder) {
  add_setting(command, "--folder", folder, "Directory for the data, on a disk; default: a temporary directory")
      ->type_name("DIR");
}
