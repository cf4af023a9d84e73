#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/command_line.hpp"

namespace keel::test {

// A command line with every kind of flag that Keel's programs have.
struct SampleTool {
  // `error` is empty if the words are accepted.
  explicit SampleTool(const std::vector<std::string>& words) {
    CLI::App app("", "tool");
    app.require_subcommand(1);
    CLI::App* const remove = app.add_subcommand("remove");
    remove->add_option("ID", id)->required();
    remove->add_option("--admin", admin)->option_text("HOST:PORT,...");
    remove->add_option("--token-file", path)->option_text("FILE");
    remove->add_option("--timeout", timeout)->option_text("SECONDS");
    remove->add_flag("--json", json);
    CLI::App* const dump = app.add_subcommand("log")->require_subcommand(1)->add_subcommand("dump");
    dump->add_option("DIR", path);
    dump->add_option("--from", from);
    dump->add_option("--seconds", seconds);
    std::vector<const char*> argv{"tool"};
    for (const std::string& word : words)
      argv.push_back(word.c_str());
    try {
      apps::parse_command_line(app, static_cast<int>(argv.size()), argv.data());
    } catch (const CLI::CallForHelp&) {
      error = app.help();
    } catch (const CLI::ParseError& refused) {
      error = refused.what();
    }
  }

  std::uint64_t id = 0;
  std::int64_t from = 0;
  unsigned timeout = 0;
  double seconds = 0;
  std::string admin;
  std::string path;
  bool json = false;
  std::string error;
};

}  // namespace keel::test
