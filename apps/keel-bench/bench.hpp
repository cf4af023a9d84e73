#pragma once

#include <CLI/CLI.hpp>

// Each benchmark adds its subcommand, which measures and prints a table, or JSON lines with --json.
void add_core_bench(CLI::App& app);
void add_node_bench(CLI::App& app);
void add_sustained_bench(CLI::App& app);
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
