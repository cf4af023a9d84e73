// Code and links in the documentation match the source.
#include <algorithm>
#include <cctype>
#include <map>

#include "manual.hpp"

namespace keel::test::manual {
namespace {

std::vector<Path> documents() {
  std::vector<Path> found = files_below("docs", {".md"});
  for (const char* name : {"README.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md"})
    found.push_back(Path(KEEL_SOURCE_DIR) / name);
  return found;
}

std::string without_code_blocks(const std::string& text) {
  std::string rest;
  bool is_code = false;
  for (const std::string& line : split(text, '\n')) {
    if (squeezed(line).starts_with("```")) is_code = !is_code;
    if (!is_code) rest += line + "\n";
  }
  return rest;
}

// The targets of the links within the repository, as "file#anchor". One of the two may be empty.
std::set<std::string> links_in(const Path& document) {
  static const std::regex link(R"(\]\(([^): ]+)\))");
  return matches(without_code_blocks(text_of(document)), link);
}

// The anchors that GitHub gives to the headings, and those that are kept for old links.
std::set<std::string> anchors_in(const std::string& text) {
  static const std::regex kept(R"re(<a id="([\w-]+)"></a>)re");
  std::set<std::string> anchors = matches(without_code_blocks(text), kept);
  for (const std::string& line : split(without_code_blocks(text), '\n')) {
    if (!line.starts_with("#")) continue;
    std::string anchor;
    for (const char c : line.substr(line.find(' ') + 1)) {
      if (c == ' ' || c == '-') anchor += '-';
      if (c == '_' || std::isalnum(static_cast<unsigned char>(c)) != 0) anchor += static_cast<char>(std::tolower(c));
    }
    anchors.insert(anchor);
  }
  return anchors;
}

// The blocks of C++, C, Python and CMake. Each is cut where a line "// ..." stands for omitted code.
std::vector<std::string> snippets_in(const std::string& text) {
  std::vector<std::string> snippets;
  bool is_snippet = false;
  for (const std::string& line : split(text, '\n')) {
    const bool is_fence = line.starts_with("```");
    if (is_fence) is_snippet = line == "```cpp" || line == "```c" || line == "```python" || line == "```cmake";
    if (!is_snippet) continue;
    if (is_fence || squeezed(line) == "// ...") {
      snippets.emplace_back();
    } else {
      snippets.back() += line + "\n";
    }
  }
  return snippets;
}

TEST(Docs, AnchorsAreMadeFromHeadingsOutsideOfCode) {
  EXPECT_EQ(anchors_in("# The log's `time`\n```\n# no heading\n```\n## Add, re-add a_b\n"),
            (std::set<std::string>{"the-logs-time", "add-re-add-a_b"}));
}

TEST(Docs, TheReadmesProgramIsTheWholeExample) {
  EXPECT_EQ(between(text_of("README.md"), "```cpp\n", "```"), text_of("examples/counter/main.cpp"));
}

TEST(Docs, TheReadmeHasAtMostAHundredLines) { EXPECT_LE(split(text_of("README.md"), '\n').size(), 100u); }

TEST(Docs, TheTutorialsShowWholePrograms) {
  for (const Path& file : files_below("examples/tutorial", {".cpp", ".hpp", ".py"})) {
    if (file.filename() == "steps_test.py") continue;
    const char* const page = file.extension() == ".py" ? "docs/guide/tutorial-python.md" : "docs/guide/tutorial.md";
    EXPECT_TRUE(text_of(page).contains(text_of(file))) << page << " lacks the present text of " << file;
  }
}

TEST(Docs, EverySnippetIsPartOfAnExample) {
  std::string examples;
  for (const Path& file : files_below("examples", {".cpp", ".hpp", ".c", ".py", ".txt"}))
    examples += squeezed(text_of(file)) + "\n";
  std::size_t count = 0;
  for (const Path& document : documents()) {
    for (const std::string& snippet : snippets_in(text_of(document))) {
      EXPECT_TRUE(examples.contains(squeezed(snippet))) << document << " has code that no example has:\n" << snippet;
      ++count;
    }
  }
  EXPECT_GT(count, 10u);
}

TEST(Docs, EveryOutputIsThatOfAnExample) {
  const std::string output = "\n" + text_of("examples/guide/output.txt") + text_of("examples/disk/output.txt");
  std::size_t count = 0;
  for (const Path& document : documents()) {
    for (const std::string& block : matches(text_of(document), std::regex("```text(\n[^`]*)```"))) {
      EXPECT_TRUE(output.contains(block)) << document << " has output that no example prints:" << block;
      ++count;
    }
  }
  EXPECT_GT(count, 10u);
}

TEST(Docs, LinksLeadToFilesAndHeadings) {
  std::map<Path, std::set<std::string>> anchors;
  for (const Path& document : documents())
    anchors[document.lexically_normal()] = anchors_in(text_of(document));
  std::size_t checked_anchors = 0;
  for (const Path& document : documents()) {
    for (const std::string& link : links_in(document)) {
      const std::vector<std::string> parts = split(link, '#');
      const Path target = (parts[0].empty() ? document : document.parent_path() / parts[0]).lexically_normal();
      EXPECT_TRUE(std::filesystem::exists(target)) << document << " links to " << link;
      if (parts.size() < 2 || target.extension() != ".md") continue;
      EXPECT_TRUE(anchors[target].contains(parts[1])) << document << " links to " << link;
      ++checked_anchors;
    }
  }
  EXPECT_GT(checked_anchors, 50u);
}

// Messages and comments send their readers to the manual: "see 'Replicas differ' in docs/guide/troubleshooting.md".
TEST(Docs, PagesAndHeadingsThatTheCodeNamesExist) {
  const std::regex reference(R"((?:['"]([A-Z][\w ]+)['"] in )?(docs/[\w/-]+\.md))");
  std::size_t count = 0;
  for (const char* folder : {"include", "src", "apps", "python"}) {
    for (const Path& file : files_below(folder, {".cpp", ".hpp", ".h", ".py"})) {
      for (const std::string& line : split(text_of(file), '\n')) {
        std::smatch found;
        if (!line.contains("docs/") || !std::regex_search(line, found, reference)) continue;
        const std::string heading = found[1].matched ? "# " + found.str(1) + "\n" : "# ";
        EXPECT_TRUE(text_of(found.str(2)).contains(heading)) << file << " names " << found[0];
        ++count;
      }
    }
  }
  EXPECT_GT(count, 50u);
}

TEST(Docs, TheContentsLinkToEveryPage) {
  const std::set<std::string> links = links_in("docs/README.md");
  for (const Path& page : files_below("docs", {".md"})) {
    const std::string name = page.lexically_relative(Path(KEEL_SOURCE_DIR) / "docs").string();
    EXPECT_TRUE(links.contains(name) || name == "README.md") << name;
  }
}

TEST(Docs, TestsThatAreNamedExist) {
  std::set<std::string> names;
  for (const char* folder : {"tests", "examples"}) {
    for (const Path& file : files_below(folder, {".cpp"}))
      names.insert(file.filename().string());
  }
  const std::regex test_file(R"(\b(\w+_test\.cpp))");
  for (const Path& document : documents()) {
    for (const std::string& name : matches(text_of(document), test_file))
      EXPECT_TRUE(names.contains(name)) << document << " names " << name;
  }
}

}  // namespace
}  // namespace keel::test::manual
