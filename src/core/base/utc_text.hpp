#pragma once

#include <chrono>
#include <ctime>
#include <iomanip>
#include <locale>
#include <sstream>
#include <string>

namespace keel {

// Formats a time in UTC with a pattern of `strftime`, whatever the program's locale. fmt is of no use here, because
// Clang 22 cannot compile the time formats of fmt 10, which Debian 13 has.
[[nodiscard]] inline std::string utc_text(const char* pattern, std::chrono::seconds since_1970) {
  const std::time_t time = since_1970.count();
  std::tm parts{};
  ::gmtime_r(&time, &parts);
  std::ostringstream text;
  text.imbue(std::locale::classic());
  text << std::put_time(&parts, pattern);
  return std::move(text).str();
}

}  // namespace keel
