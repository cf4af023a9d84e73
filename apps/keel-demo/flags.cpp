#include "keel-demo/flags.hpp"

#include <CLI/CLI.hpp>

#include "common/command_line.hpp"

namespace demo {

std::expected<Options, int> parse_flags(int argc, const char* const* argv) {
  CLI::App app{
      "Runs three keelkv processes under load, kills the leader, and checks that no acknowledged write is lost.",
      "keel-demo"};
  Options options;
  app.add_flag("!--no-wait", options.wait, "Exit after the checks; status 0 only if no write was lost");
  app.add_option("--seconds", options.seconds, "Seconds of load in each step")
      ->check(CLI::Range(0.1, 3600.0))
      ->capture_default_str();
  app.add_option("--writers", options.writers, "Number of connections that write")
      ->check(CLI::Range(1, 1000))
      ->capture_default_str();
  app.add_subcommand("stop", "Stop all running demos")->callback([&] { options.stop = true; });
  try {
    keel::apps::parse_command_line(app, argc, argv);
  } catch (const CLI::ParseError& error) {
    return std::unexpected(app.exit(error));
  }
  return options;
}

}  // namespace demo
