#include "runtime/machine/schema.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <limits>
#include <set>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "core/base/byte_text.hpp"
#include "core/wire/checksum.hpp"
#include "keel/raft/configuration.hpp"

namespace keel {
namespace {

constexpr std::array<std::string_view, 11> schema_kinds = {
    "part", "required", "attribute", "spare", "sees", "exception", "open", "local", "unsure", "title", "warning"};
constexpr std::size_t max_problems_shown = 10;

std::vector<std::string_view> split_at(char separator, std::string_view text) {
  std::vector<std::string_view> pieces;
  for (std::size_t end = 0; (end = text.find(separator)) != std::string_view::npos; text.remove_prefix(end + 1))
    pieces.push_back(text.substr(0, end));
  pieces.push_back(text);
  return pieces;
}

template <class Number>
Number number_or_zero(std::string_view text) {
  Number number = 0;
  return std::from_chars(text.data(), text.data() + text.size(), number).ec == std::errc() ? number : 0;
}

// `item:*` covers `item:int`, and `str` covers `str=red`.
bool pattern_covers(std::string_view pattern, std::string_view text) {
  if (pattern.ends_with('*')) return text.starts_with(pattern.substr(0, pattern.size() - 1));
  return text == pattern || text.substr(0, text.find('=')) == pattern;
}

// `add` contains itself, `add(item)` and `add.1`, but not `address`.
bool is_within(std::string_view part, std::string_view name) {
  return name == part || (name.starts_with(part) && std::string_view("(.[|:").contains(name[part.size()]));
}

// 0 unless the word is a rank, such as "member=2".
std::size_t rank_in(std::string_view word) {
  constexpr std::string_view prefix = "member=";
  return word.starts_with(prefix) ? number_or_zero<std::size_t>(word.substr(prefix.size())) : 0;
}

}  // namespace

SchemaUse use_by(std::string_view call, const detail::MachineSchema& schema, const std::vector<SchemaLine>& triggers) {
  const std::string_view command = schema.command_of(call);
  SchemaUse use;
  for (const SchemaLine& line : triggers) {
    if (!line.command.empty() && line.command != command) continue;
    if (!line.is_part()) {
      use.version = std::max(use.version, line.since);
      use.may_set_new_timer = use.may_set_new_timer || !line.types.empty();
    } else if (line.sign.empty() || (use.part == nullptr && schema.has_sign(call, line.sign))) {
      use.part = &line;
    }
  }
  return use;
}

SchemaComparison::SchemaComparison(std::string_view own, std::string_view recorded, std::uint32_t used) : used_(used) {
  std::vector<SchemaLine> unsure;
  for (const std::string_view line : split_at('\n', own)) {
    const auto words = split_at('\t', line);
    const auto kind = std::ranges::find(schema_kinds, words[0]);
    if (words.size() != 7 || kind == schema_kinds.end()) continue;
    SchemaLine parsed{static_cast<SchemaLine::Kind>(kind - schema_kinds.begin()),
                      std::string(words[1]),
                      std::string(words[2]),
                      number_or_zero<std::uint32_t>(words[3]),
                      std::string(words[4]),
                      std::string(words[5]),
                      std::string(words[6])};
    switch (parsed.kind) {
      case SchemaLine::Kind::exception: exceptions_.push_back(std::move(parsed.name)); break;
      case SchemaLine::Kind::open:
      case SchemaLine::Kind::local: open_.push_back(std::move(parsed)); break;
      case SchemaLine::Kind::unsure: unsure.push_back(std::move(parsed)); break;
      case SchemaLine::Kind::title: titles_.emplace(std::move(parsed.name), std::move(parsed.types)); break;
      case SchemaLine::Kind::warning:
        if (!parsed.command.empty()) slip_in_command_ = parsed.types;
        warnings_.insert(std::move(parsed.types));
        break;
      default: own_.push_back(std::move(parsed));
    }
  }
  std::ranges::sort(own_, {}, &SchemaLine::name);
  for (const std::string_view line : split_at('\n', recorded)) {
    const auto words = split_at('\t', line);
    if (words.size() != 4) continue;
    Part& part = recorded_[std::string(words[0])];
    part.since = number_or_zero<std::uint32_t>(words[2]);
    for (const std::string_view type : split_at(' ', words[1]))
      part.types.emplace(type, Index(number_or_zero<std::uint64_t>(words[3])));
  }
  drop_unrecorded(unsure);
  adopt_recorded_ranks();
}

// The stored data has these fields, although the release that made the record could not see them.
void SchemaComparison::drop_unrecorded(const std::vector<SchemaLine>& unsure) {
  for (const SchemaLine& field : unsure) {
    if (field.since > used_ || !recorded_.contains(field.owner) || recorded_.contains(field.types)) continue;
    std::erase_if(own_, [&](const SchemaLine& line) { return is_within(field.name, line.name); });
  }
}

// A rank counts the fields of one shape that are declared before a field. The record may count hidden ones too.
void SchemaComparison::adopt_recorded_ranks() {
  for (SchemaLine& line : own_) {
    const auto field = recorded_.find(line.name);
    if (rank_in(line.types) == 0 || field == recorded_.end()) continue;
    const std::string_view owner = std::string_view(line.name).substr(0, line.name.rfind('.'));
    const auto hides_members = [&](const SchemaLine& open) {
      return open.kind == SchemaLine::Kind::open && open.name == owner;
    };
    if (std::ranges::none_of(open_, hides_members)) continue;
    for (const auto& word : field->second.types) {
      if (rank_in(word.first) > rank_in(line.types)) line.types = word.first;
    }
  }
}

Index SchemaComparison::Part::first() const {
  return std::ranges::min_element(types, {}, [](const auto& type) { return type.second; })->second;
}

// A sum does not depend on the order of the source.
std::uint64_t SchemaComparison::hash(std::uint32_t version) const {
  std::uint64_t sum = 0;
  for (const SchemaLine& line : own_) {
    if (!line.is_part() || line.since > version) continue;
    const std::string text = fmt::format("{}\t{}\t{}", line.name, line.types, line.since);
    sum += wire::checksum_of(as_bytes(text));
  }
  return std::max<std::uint64_t>(sum, 1);
}

bool SchemaComparison::is_excepted(std::string_view name) const {
  return std::ranges::any_of(exceptions_, [name](const std::string& exception) { return is_within(exception, name); });
}

std::uint32_t SchemaComparison::newest_mark() const {
  std::uint32_t newest = 1;
  for (const SchemaLine& line : own_)
    newest = line.is_part() ? std::max(newest, line.since) : newest;
  return newest;
}

// Whether the part is a field that an open struct has not described, or is within such a field. The record gives no
// rank to a local variable.
bool SchemaComparison::is_out_of_sight(std::string_view name) const {
  return std::ranges::any_of(open_, [&](const SchemaLine& owner) {
    if (!name.starts_with(owner.name + '.')) return false;
    const auto field = recorded_.find(name.substr(0, name.find_first_of(".[|:", owner.name.size() + 1)));
    if (field == recorded_.end() || std::ranges::binary_search(own_, field->first, {}, &SchemaLine::name)) return false;
    const auto& words = field->second.types;
    const auto is_rank = [](const auto& word) { return rank_in(word.first) != 0; };
    if (owner.kind == SchemaLine::Kind::local && std::ranges::any_of(words, is_rank)) return false;
    return owner.types == "*" || words.contains(split_at(' ', owner.types).front());
  });
}

// A part of something that is new itself does not count, because no data can have it without its owner.
bool SchemaComparison::is_new(const SchemaLine& line) const {
  if (!line.is_part() || line.since > used_ || (!line.owner.empty() && !recorded_.contains(line.owner))) return false;
  const auto found = recorded_.find(line.name);
  return found == recorded_.end() || !std::ranges::all_of(split_at(' ', line.types), [&](std::string_view type) {
           return found->second.types.contains(type);
         });
}

bool SchemaComparison::is_missing_in_old_data(const SchemaLine& line) const {
  const auto owner = recorded_.find(line.owner);
  if (line.since > used_ || owner == recorded_.end()) return false;
  const auto found = recorded_.find(line.name);
  return found == recorded_.end() ||
         (found->second.first() > owner->second.first() && line.since <= owner->second.since);
}

SchemaComparison::Problem SchemaComparison::problem_with(const std::string& name, const Part& part) const {
  std::set<std::string_view> readable;
  std::set<std::string_view> added;
  for (auto line = std::ranges::lower_bound(own_, name, {}, &SchemaLine::name);
       line != own_.end() && line->name == name; ++line) {
    if (line->kind <= SchemaLine::Kind::required && line->since != part.since)
      return {name, fmt::format("{} was of version {} and is now of version {}", name, part.since, line->since)};
    for (const std::string_view type : split_at(' ', line->types)) {
      readable.insert(type);
      if (!part.types.contains(type) && line->is_part()) added.insert(type);
    }
  }
  if (readable.empty()) {
    const bool may_go = std::ranges::any_of(own_, [&](const SchemaLine& line) {
      return line.kind == SchemaLine::Kind::spare && pattern_covers(line.name, name);
    });
    return {name, may_go || is_out_of_sight(name) ? "" : name + " is gone"};
  }
  std::vector<std::string_view> lost;
  for (const auto& type : part.types) {
    if (std::ranges::none_of(readable, [&](std::string_view own) { return pattern_covers(own, type.first); }))
      lost.push_back(type.first);
  }
  if (lost.empty()) return {name, ""};
  const std::string before = fmt::to_string(fmt::join(lost, " "));
  const std::string now = fmt::to_string(fmt::join(added, " "));
  if (added.empty()) return {name, fmt::format("{} no longer takes '{}'", name, before)};
  const bool is_rank = lost.size() == 1 && before.starts_with("member=") && now.starts_with("member=");
  return {name,
          is_rank ? name + " is now another member" : fmt::format("{} was '{}' and is now '{}'", name, before, now),
          before, now};
}

// Of the innermost struct that contains the part; empty if there is none.
std::string_view SchemaComparison::title_around(std::string_view name) const {
  for (std::size_t end = 0; (end = name.find_last_of(".[|:")) != std::string_view::npos;) {
    name = name.substr(0, end);
    if (const auto title = titles_.find(name); title != titles_.end()) return title->second;
  }
  return {};
}

// Two fields of one struct have changed places if each now has the words that the other had.
std::vector<std::string> SchemaComparison::explain(const std::vector<Problem>& problems) const {
  const auto owner_of = [](const Problem& each) { return each.part.substr(0, each.part.find_last_of(".:") + 1); };
  std::vector<std::string> sentences;
  std::set<const Problem*> told;
  for (const Problem& problem : problems) {
    if (sentences.size() == max_problems_shown) break;
    if (!told.insert(&problem).second) continue;
    const std::string_view title = title_around(problem.part);
    const std::string owner = owner_of(problem);
    const bool is_field = titles_.contains(owner.substr(0, owner.find_last_not_of(".:") + 1));
    const auto other = std::ranges::find_if(problems, [&](const Problem& each) {
      return !each.lost.empty() && each.lost == problem.added && each.added == problem.lost && !told.contains(&each) &&
             owner_of(each) == owner;
    });
    if (is_field && other != problems.end()) {
      told.insert(&*other);
      sentences.push_back(fmt::format("fields {} and {} of `{}` have changed places ({}, {})",
                                      problem.part.substr(owner.size()), other->part.substr(owner.size()), title,
                                      problem.part, other->part));
    } else {
      sentences.push_back(title.empty() ? problem.what : fmt::format("in `{}`, the field {}", title, problem.what));
    }
  }
  return sentences;
}

// A release that is too old lacks parts as a matter of course, and `check_own_version` gives the better advice.
Result<void> SchemaComparison::check(std::uint32_t version) const {
  std::vector<Problem> problems;
  for (const auto& [name, part] : recorded_) {
    if (version < used_ || is_excepted(name)) continue;
    if (Problem problem = problem_with(name, part); !problem.what.empty()) problems.push_back(std::move(problem));
  }
  for (const SchemaLine& line : own_) {
    if (line.kind != SchemaLine::Kind::required || is_excepted(line.name) || !is_missing_in_old_data(line)) continue;
    std::string what = line.name + " is new, and needs a constant default and the mark of a new version";
    if (!title_around(line.name).empty()) {
      what += fmt::format(": pass it as keel::since({0}, field) in a serialize function, with version {0} in TypedApi",
                          std::uint64_t{used_} + 1);
    }
    problems.push_back({line.name, std::move(what)});
  }
  if (problems.empty()) {
    const Index longest(std::numeric_limits<std::uint64_t>::max());
    if (recorded_.empty() || !extended(Scope::all, version, longest).empty()) return {};
    return fail(ErrorCode::invalid,
                "this release would take the cluster's schema beyond 64 KiB. The data is unchanged: start a release "
                "with fewer new parts (docs/guide/typed-commands.md)");
  }
  return fail(ErrorCode::invalid,
              fmt::format("this release would lose or misread what the cluster's log or snapshots hold: {}. The data "
                          "is unchanged: start a release that fits, or name these parts in schema_exceptions if the "
                          "change is intended (docs/guide/typed-commands.md)",
                          fmt::join(explain(problems), "; ")));
}

std::vector<SchemaLine> SchemaComparison::triggers() const {
  std::vector<SchemaLine> lines;
  for (const SchemaLine& line : own_) {
    const bool is_new_part = !recorded_.empty() && !line.fits_any_call() && is_new(line) && !is_excepted(line.name);
    if (is_new_part) lines.push_back(line);
  }
  // A class that belongs to nothing gets into a timer only through another new part.
  const bool has_new_calls =
      std::ranges::any_of(lines, [](const SchemaLine& line) { return !line.command.empty() || !line.owner.empty(); });
  for (const SchemaLine& line : own_) {
    if (line.kind != SchemaLine::Kind::sees) continue;
    if (has_new_calls && !line.types.empty()) {
      lines.push_back(line);
    } else if (line.since > used_) {
      lines.emplace_back(line).types.clear();
    }
  }
  return lines;
}

// The first parts and the exceptions get the index 0, because earlier entries may have them. A part and those
// within it get one index, or the latter would seem to be missing in old data.
std::string SchemaComparison::extended(Scope scope, std::uint32_t version, Index index) const {
  Parts parts = recorded_;
  std::erase_if(parts, [this](const auto& part) { return is_excepted(part.first); });
  for (bool has_grown = true; has_grown;) {
    const std::size_t before = parts.size();
    for (const SchemaLine& line : own_) {
      const bool is_old = recorded_.empty() || is_excepted(line.name);
      const bool is_in_scope = scope == Scope::any_call
                                   ? line.fits_any_call() && (line.owner.empty() || parts.contains(line.owner))
                                   : scope == Scope::all || line.since > used_;
      if (!line.is_part() || line.since > version || (!is_old && !is_in_scope)) continue;
      Part& part = parts.try_emplace(line.name, Part{line.since, {}}).first->second;
      for (const std::string_view type : split_at(' ', line.types))
        part.types.emplace(type, is_old ? Index() : index);
    }
    has_grown = parts.size() > before;
  }
  std::string text;
  for (const auto& [name, part] : parts) {
    std::map<Index, std::vector<std::string_view>> by_entry;
    for (const auto& [type, entry] : part.types)
      by_entry[entry].push_back(type);
    for (const auto& [entry, types] : by_entry)
      text += fmt::format("{}\t{}\t{}\t{}\n", name, fmt::join(types, " "), part.since, entry.value());
  }
  return text.size() <= max_schema_bytes ? text : "";
}

}  // namespace keel
