// Messages are for people. Code that reads one breaks silently when somebody improves the wording.
#include <map>
#include <regex>
#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "manual.hpp"

namespace keel::test::manual {
namespace {

// The lines of each file that ships, without those that are only a comment. The simulator judges messages, as tests do.
const std::map<std::string, std::vector<std::string>>& shipped_lines() {
  static const auto all = [] {
    std::map<std::string, std::vector<std::string>> found;
    for (const char* folder : {"include", "src", "apps/common", "apps/keelctl", "apps/keelkv"}) {
      for (const Path& file : files_below(folder, {".cpp", ".hpp"})) {
        const std::string name = file.lexically_relative(KEEL_SOURCE_DIR).string();
        if (name.starts_with("src/sim/")) continue;
        std::erase_if(found[name] = split(text_of(file), '\n'),
                      [](const std::string& line) { return line.find("//") == line.find_first_not_of(' '); });
      }
    }
    return found;
  }();
  return all;
}

// Goes by the names that the code gives to messages.
bool reads_a_message(const std::string& line) {
  if (!line.contains("message") && !line.contains("wh") && !line.contains("reason")) return false;
  static const std::regex reading(R"(\b(message|why|what|reason)[()]*\.(contains|starts_with|ends_with|r?find))"
                                  R"(|[.>]message [!=]= |\b(why|reason) [!=]= ")");
  return std::regex_search(line, reading);
}

TEST(MessageTexts, ReadingIsToldFromWriting) {
  for (const char* line : {"e.message.contains(x)", "e->message == x", "view(why).find_first_of(x)", "why != \"x\""})
    EXPECT_TRUE(reads_a_message(line)) << line;
  for (const char* line : {"e.message.substr(0, longest)", "e.message += x", "why == ErrorCode::io"})
    EXPECT_FALSE(reads_a_message(line)) << line;
}

TEST(MessageTexts, AreReadOnlyWhereNoTypeCanServe) {
  std::multiset<std::string> readers;
  for (const auto& [file, lines] : shipped_lines()) {
    if (file == "src/core/base/option_names.cpp") continue;
    if (file.starts_with("apps/keelkv/scripts/")) continue;  // the messages of users' scripts
    for (const std::string& line : lines) {
      if (reads_a_message(line)) readers.insert(file);
    }
  }
  const std::multiset<std::string> allowed = {
      // The messages of other libraries.
      "apps/keelkv/config/config_file.cpp",
      "src/stores/rocksdb/damaged_tables.cpp",
      "src/stores/rocksdb/open.cpp",
      "src/stores/sqlite/connection.cpp",
      "src/stores/sqlite/connection.cpp",
      // RocksDB and a program's own `Disk` pass on the system's reason for a failed read only as its text.
      "src/stores/storage/disk/bad_sectors.cpp",
      // The first word of a Redis error is its code.
      "apps/keelkv/commands/kv_machine.cpp",
      // The client protocol has only the code `invalid` and a text for a command that the state machine cannot read.
      "include/keel/typed/caller.hpp",
      // Likewise for a cluster without sessions.
      "src/client/send_queue.cpp",
      // These reword a message: one whose bytes are fixed, and one from a log that does not know its files' prefix.
      "src/c/option_names.cpp",
      "src/hosts/log/stopped_log.cpp",
  };
  EXPECT_EQ(readers, allowed) << "decide by an ErrorCode, a Readiness or another field";
}

TEST(MessageTexts, MarkEachOptionThatAnInterfaceSpells) {
  std::vector<std::string> texts;
  for (const auto& [file, lines] : shipped_lines()) {
    // The refusals of SQL must keep their bytes.
    if (file.ends_with("/option_names.cpp") || file == "src/stores/sqlite/rules.cpp") continue;
    for (const std::string& line : lines) {
      if (!line.contains('"')) continue;
      const std::vector<std::string> parts = split(line, '"');
      for (std::size_t i = 1; i < parts.size(); i += 2) {
        if (parts[i].contains("::") || parts[i].contains('`')) texts.push_back(' ' + parts[i]);
      }
    }
  }
  for (const char* table : {"src/c/option_names.cpp", "apps/common/option_names.cpp"}) {
    for (const std::string& row : shipped_lines().at(table)) {
      if (!row.starts_with("    {\"")) continue;
      const std::string name = split(row, '"').at(1);
      const bool is_field = name.contains("::") && !name.starts_with("keel::");
      bool is_marked = false;
      for (const std::string& text : texts) {
        is_marked = is_marked || text.contains('`' + name);
        EXPECT_FALSE(is_field && (text.contains(' ' + name) || text.contains('(' + name))) << "unmarked in:" << text;
      }
      EXPECT_TRUE(is_marked) << table << " spells " << name << ", which no message marks";
    }
  }
}

}  // namespace
}  // namespace keel::test::manual
