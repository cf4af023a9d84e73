#include "output.hpp"

#include <cerrno>
#include <cstring>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "twice.hpp"

namespace keel::sim {
namespace {

std::unexpected<Error> cannot_write(const std::string& name) {
  return fail(ErrorCode::io,
              fmt::format("cannot write {}: {}", name, errno != 0 ? std::strerror(errno) : "write failed"));
}

}  // namespace

void say(std::string_view text) { std::fwrite(text.data(), 1, text.size(), stdout); }

void tell(std::string_view text) {
  std::fwrite(text.data(), 1, text.size(), stderr);
  std::fflush(stderr);
}

int print_error(std::string_view message) {
  tell(fmt::format("keel-sim: {}\n", escape_controls(message)));
  return usage_error;
}

Result<OutputFile> OutputFile::open(const std::string& name) {
  errno = 0;
  File file(std::fopen(name.c_str(), "w"), &std::fclose);
  if (file == nullptr) return cannot_write(name);
  return OutputFile(name, std::move(file));
}

Result<void> OutputFile::close() {
  const bool written = std::ferror(file_.get()) == 0;
  if (std::fclose(file_.release()) != 0 || !written) return cannot_write(name_);
  return {};
}

std::string describe_failure(const RunReport& report, const Origin& origin) {
  std::string text = fmt::format("seed {} failed: {}\n", report.seed, report.text);
  if (report.check == differing) return text + fmt::format("to repeat it: {} --twice\n", origin.command);
  if (!origin.has_schedule) return text + fmt::format("to view it: {}\n", origin.command);
  return text + fmt::format("to view it: {} --trace {}\nto shrink it: {} --shrink\n", origin.command,
                            shell_quoted(origin.name + ".html"), origin.command);
}

std::string describe_counters(const Counters& counters) {
  std::string text;
  std::string group;
  std::string zeros;
  const auto end_group = [&] {
    if (!zeros.empty()) text += fmt::format("  never: {}\n", zeros);
    zeros.clear();
  };
  for (const auto& [name, count] : counters.all()) {
    const std::size_t colon = name.find(": ");
    const std::string what = name.substr(colon + 2);
    if (name.substr(0, colon) != group) {
      end_group();
      group = name.substr(0, colon);
      text += group + "\n";
    }
    if (count == 0) {
      zeros += (zeros.empty() ? "" : ", ") + what;
    } else {
      text += fmt::format("  {:<42} {:>14}\n", what, count);
    }
  }
  end_group();
  return text;
}

std::string describe_run(const RunReport& report, const Origin& origin) {
  return describe_counters(report.counters) + (report.failed ? describe_failure(report, origin) : "") +
         fmt::format("{} steps, digest {:016x}\n1 seeds, {} failed\n", report.steps, report.digest,
                     report.failed ? 1 : 0);
}

}  // namespace keel::sim
