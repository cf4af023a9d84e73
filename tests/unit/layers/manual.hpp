// Reads the manual and the source as text, for the tests that compare the two.
#pragma once

#include <filesystem>
#include <fstream>
#include <iterator>
#include <regex>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace keel::test::manual {

using Path = std::filesystem::path;
using Row = std::vector<std::string>;

// The contents of a file. A relative path starts at the top of the source tree.
inline std::string text_of(const Path& file) {
  std::ifstream in(Path(KEEL_SOURCE_DIR) / file);
  EXPECT_TRUE(in.is_open()) << "cannot open " << file;
  return {std::istreambuf_iterator<char>(in), {}};
}

inline std::vector<Path> files_below(const Path& folder, const std::set<std::string>& extensions) {
  std::vector<Path> found;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(Path(KEEL_SOURCE_DIR) / folder)) {
    if (extensions.contains(entry.path().extension().string())) found.push_back(entry.path());
  }
  return found;
}

inline std::vector<std::string> split(const std::string& text, char separator) {
  std::vector<std::string> parts;
  std::istringstream in(text);
  for (std::string part; std::getline(in, part, separator);)
    parts.push_back(part);
  return parts;
}

// The text with one space between its words, and none around them.
inline std::string squeezed(const std::string& text) {
  std::string out;
  std::istringstream in(text);
  for (std::string word; in >> word;)
    out += (out.empty() ? "" : " ") + word;
  return out;
}

// The first group of each match.
inline std::set<std::string> matches(const std::string& text, const std::regex& pattern) {
  std::set<std::string> found;
  for (std::sregex_iterator at(text.begin(), text.end(), pattern), end; at != end; ++at)
    found.insert((*at)[1]);
  return found;
}

// What lies between the first `begin` and the next `end`, or the end of the text.
inline std::string between(const std::string& text, const std::string& begin, const std::string& end) {
  const std::size_t found = text.find(begin);
  EXPECT_NE(found, std::string::npos) << "cannot find " << begin;
  if (found == std::string::npos) return {};
  const std::size_t from = found + begin.size();
  return text.substr(from, text.find(end, from) - from);
}

// The rows of all tables between this heading and the next, without the tables' heads.
inline std::vector<Row> rows_under(const Path& page, const std::string& heading) {
  std::vector<Row> rows;
  for (const std::string& line : split(between(text_of(page), "# " + heading + "\n", "\n#"), '\n')) {
    if (line.starts_with("|-")) {
      rows.pop_back();
    } else if (line.starts_with("|")) {
      Row& row = rows.emplace_back();
      for (const std::string& cell : split(line.substr(1), '|'))
        row.push_back(squeezed(cell));
    }
  }
  return rows;
}

}  // namespace keel::test::manual
