// Compares the schema of a typed machine with the one that its cluster has recorded. "Schemas" in
// docs/internals/formats.md describes both texts. The rules know no language: a part is a name with a set of types.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "keel/base/error.hpp"
#include "keel/base/ids.hpp"
#include "keel/port/machine_schema.hpp"

namespace keel {

// One line of MachineSchema::describe.
struct SchemaLine {
  enum class Kind : std::uint8_t {
    part,
    required,
    attribute,
    spare,
    sees,
    exception,
    open,
    local,
    unsure,
    title,
    warning
  };

  Kind kind = Kind::part;
  std::string name;
  std::string types;
  std::uint32_t since = 1;
  std::string owner;
  std::string command;
  std::string sign;

  [[nodiscard]] bool is_part() const { return kind <= Kind::attribute; }
  [[nodiscard]] bool fits_any_call() const { return command.empty() && sign.empty(); }
};

// What a call may use, among SchemaComparison::triggers.
struct SchemaUse {
  std::uint32_t version = 1;
  const SchemaLine* part = nullptr;  // one of the new parts
  bool may_set_new_timer = false;
};
[[nodiscard]] SchemaUse use_by(std::string_view call, const detail::MachineSchema& schema,
                               const std::vector<SchemaLine>& triggers);

class SchemaComparison {
 public:
  // Both texts may be any bytes; lines that are not valid are ignored. `used` is Configuration::used_version.
  SchemaComparison(std::string_view own, std::string_view recorded, std::uint32_t used);

  // Equal for releases that have the same parts up to `version`, and never 0.
  [[nodiscard]] std::uint64_t hash(std::uint32_t version) const;
  // Fails with `invalid` if the release, which has this version, could not read what may be stored.
  [[nodiscard]] Result<void> check(std::uint32_t version) const;
  // The slips that the release has found in its own types.
  [[nodiscard]] const std::set<std::string>& warnings() const { return warnings_; }
  // One of those that is about a command; empty if none is.
  [[nodiscard]] const std::string& slip_in_command() const { return slip_in_command_; }
  // The highest version with which the release marks a part.
  [[nodiscard]] std::uint32_t newest_mark() const;
  // The lines by which a call needs a record first: new parts, and commands that see an unused version.
  [[nodiscard]] std::vector<SchemaLine> triggers() const;

  enum class Scope : std::uint8_t {
    any_call,      // the parts that no particular call brings, such as attributes; all parts if none is recorded
    new_versions,  // the parts of versions after the used one
    all,
  };
  // The recorded text with the release's parts up to `version`, for the entry at `index`. Empty if it is too large.
  [[nodiscard]] std::string extended(Scope scope, std::uint32_t version, Index index) const;

 private:
  struct Part {
    std::uint32_t since = 1;
    std::map<std::string, Index, std::less<>> types;  // with the entry that has recorded each

    [[nodiscard]] Index first() const;
  };
  // A recorded part that the release would misread.
  struct Problem {
    std::string part;
    std::string what;        // a sentence that begins with the part's name
    std::string lost = {};   // the recorded words that the release lacks
    std::string added = {};  // those that it has in their place
  };
  using Parts = std::map<std::string, Part, std::less<>>;

  void drop_unrecorded(const std::vector<SchemaLine>& unsure);
  void adopt_recorded_ranks();
  [[nodiscard]] bool is_excepted(std::string_view name) const;
  [[nodiscard]] bool is_out_of_sight(std::string_view name) const;
  [[nodiscard]] bool is_new(const SchemaLine& line) const;
  [[nodiscard]] bool is_missing_in_old_data(const SchemaLine& line) const;
  [[nodiscard]] Problem problem_with(const std::string& name, const Part& part) const;
  [[nodiscard]] std::string_view title_around(std::string_view name) const;
  [[nodiscard]] std::vector<std::string> explain(const std::vector<Problem>& problems) const;

  std::vector<SchemaLine> own_;  // sorted by name
  std::vector<std::string> exceptions_;
  std::vector<SchemaLine> open_;                            // the structs that may have further fields of these types
  std::map<std::string, std::string, std::less<>> titles_;  // the names of C++ structs, by part
  std::set<std::string> warnings_;
  std::string slip_in_command_;
  Parts recorded_;
  std::uint32_t used_;
};

}  // namespace keel
