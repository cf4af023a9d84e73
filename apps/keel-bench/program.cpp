#include "keel-bench/program.hpp"

#include <cstdio>
#include <exception>

#include <fmt/format.h>

#include "common/command_line.hpp"
#include "keel-bench/bench.hpp"

namespace bench {

int run_program(int argc, char** argv) {
  CLI::App app{"Benchmarks Keel. Reports medians of several runs; a busy machine distorts them.", "keel-bench"};
  app.require_subcommand(1);
  add_core_bench(app);
  add_node_bench(app);
  add_sustained_bench(app);
  add_ratios_bench(app);
  add_catchup_bench(app);
  add_check_bench(app);
  add_c_bench(app);
  add_python_bench(app);
  add_groups_bench(app);
  add_counts_bench(app);
  add_sim_bench(app);
  add_peer_benches(app);
  add_server_commands(app);
  try {
    keel::apps::parse_command_line(app, argc, argv);
    return 0;
  } catch (const CLI::ParseError& error) {
    return app.exit(error);
  } catch (const std::exception& error) {
    fmt::print(stderr, "keel-bench: {}\n", error.what());
    return 1;
  }
}

}  // namespace bench
