// Checks a decision against a table whose rows do not overlap, for every combination of its facts.
#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <map>
#include <set>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "keel/base/error.hpp"

namespace keel::test {

class DecisionTable {
 public:
  using Case = std::map<std::string, std::string>;  // a value for each fact
  struct Row {
    std::string cells;    // one for each fact: "*" for any value, or values with "|" between them
    std::string verdict;  // how the decision's text begins
  };

  // `facts` names the columns. A fact's values are all those in its column.
  DecisionTable(const std::string& facts, const std::vector<Row>& rows) : facts_(split(facts, ' ')) {
    for (const Row& row : rows) {
      Rule& rule = rules_.emplace_back(Rule{{}, row.verdict});
      const std::vector<std::string> cells = split(row.cells, ' ');
      EXPECT_EQ(cells.size(), facts_.size()) << row.cells;
      for (std::size_t column = 0; column < cells.size(); ++column) {
        if (cells[column] == "*") continue;
        for (const std::string& value : split(cells[column], '|')) {
          rule.allowed[facts_.at(column)].insert(value);
          values_[facts_.at(column)].insert(value);
        }
      }
    }
  }

  void check(const std::function<std::string(const Case&)>& decide) const {
    for (const Case& each : all_cases()) {
      const auto applies = [&](const Rule& rule) {
        return std::ranges::all_of(rule.allowed,
                                   [&](const auto& cell) { return cell.second.contains(each.at(cell.first)); });
      };
      ASSERT_EQ(std::ranges::count_if(rules_, applies), 1) << testing::PrintToString(each);
      const std::string& expected = std::ranges::find_if(rules_, applies)->verdict;
      const std::string verdict = decide(each);
      ASSERT_TRUE(verdict.starts_with(expected)) << testing::PrintToString(each) << "\n"
                                                 << verdict << "\nexpected: " << expected;
    }
  }

  static std::string text_of(const Error& error) { return std::string(to_string(error.code)) + ": " + error.message; }

 private:
  struct Rule {
    std::map<std::string, std::set<std::string>> allowed;
    std::string verdict;
  };

  static std::vector<std::string> split(const std::string& text, char separator) {
    std::vector<std::string> words;
    std::istringstream in(text);
    for (std::string word; std::getline(in, word, separator);) {
      if (!word.empty()) words.push_back(word);
    }
    return words;
  }

  [[nodiscard]] std::vector<Case> all_cases() const {
    std::vector<Case> cases(1);
    for (const std::string& fact : facts_) {
      EXPECT_GE(values_.at(fact).size(), 2u) << fact;
      for (const Case& shorter : std::exchange(cases, {})) {
        for (const std::string& value : values_.at(fact))
          cases.emplace_back(shorter)[fact] = value;
      }
    }
    return cases;
  }

  std::vector<std::string> facts_;
  std::map<std::string, std::set<std::string>> values_;
  std::vector<Rule> rules_;
};

}  // namespace keel::test
