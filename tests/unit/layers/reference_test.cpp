// The reference tables of the manual have what the code has. The code is read as text, so that these tests compile quickly.
#include <cstdint>
#include <map>

#include "manual.hpp"

namespace keel::test::manual {
namespace {

using Table = std::map<std::string, std::string>;

constexpr const char* options_page = "docs/reference/options-and-limits.md";

std::string code_of(const Path& file) {
  std::string code;
  for (const std::string& line : split(text_of(file), '\n')) {
    code += line.substr(0, line.find("//")) + "\n";
  }
  return code;
}

// Maps each `name` in the first cell of a row, without its {labels}, to the row's second cell.
Table documented(const Path& page, const std::string& heading) {
  static const std::regex name(R"(`(\w+)[^`]*`)");
  Table table;
  for (const Row& row : rows_under(page, heading)) {
    for (const std::string& found : matches(row.at(0), name))
      table[found] = row.at(1);
  }
  return table;
}

std::set<std::string> names_of(const Table& table) {
  std::set<std::string> names;
  for (const auto& [name, value] : table)
    names.insert(name);
  return names;
}

// Names only the differences.
void expect_same(const std::set<std::string>& in_code, const std::set<std::string>& in_page, const std::string& where) {
  EXPECT_FALSE(in_code.empty()) << "found nothing in the code for " << where;
  for (const std::string& name : in_code)
    EXPECT_TRUE(in_page.contains(name)) << where << " lacks " << name;
  for (const std::string& name : in_page)
    EXPECT_TRUE(in_code.contains(name)) << where << " has " << name << ", but the code does not";
}

// One form for a value in C++ and in the manual: "64u << 20" and "64 MiB" are "67108864"; times are in milliseconds.
std::string canonical(std::string value) {
  static const std::regex noise(R"([`',]|\w+::)");
  static const std::regex shift(R"((?:uint64_t\{)?(\d+)[ul}]* << (\d+))");
  static const std::regex duration(R"((\w+)\((\d+)\))");
  static const std::regex quantity(R"((\d+) (\w+))");
  static const std::map<std::string, std::uint64_t> sizes{{"KiB", 1u << 10}, {"MiB", 1u << 20}, {"GiB", 1u << 30}};
  static const std::map<std::string, std::uint64_t> times{{"ms", 1},         {"milliseconds", 1}, {"s", 1000},
                                                          {"seconds", 1000}, {"min", 60'000},     {"minutes", 60'000},
                                                          {"h", 3'600'000},  {"hours", 3'600'000}};
  static const std::set<std::string> nothing{"", "0", "{}", "nullptr", "none", "required", "unset"};
  const auto scaled = [](const std::string& number, const std::string& unit) {
    if (sizes.contains(unit)) return std::to_string(std::stoull(number) * sizes.at(unit));
    return times.contains(unit) ? std::to_string(std::stoull(number) * times.at(unit)) + " ms" : number + " " + unit;
  };
  value = std::regex_replace(value, noise, "");
  std::smatch found;
  if (std::regex_match(value, found, shift)) return std::to_string(std::stoull(found[1]) << std::stoi(found[2]));
  if (std::regex_match(value, found, duration)) return scaled(found[2], found[1]);
  if (std::regex_match(value, found, quantity)) return scaled(found[1], found[2]);
  if (value == "~uint64_t{0}") return "unlimited";
  return nothing.contains(value) ? "" : value;
}

// The data members of a struct, with their initializers.
Table fields_of(const std::string& body) {
  static const std::regex field(R"([^=]*[ >*](\w+)(?:\{\}| = (.*))?)");
  Table fields;
  for (const std::string& part : split(body, ';')) {
    const std::string declaration = squeezed(part);
    if (std::smatch found; std::regex_match(declaration, found, field)) fields[found[1]] = found[2];
  }
  return fields;
}

TEST(Reference, ValuesAreComparedByWhatTheyMean) {
  EXPECT_EQ(canonical("64u << 20"), "67108864");
  EXPECT_EQ(canonical("64 MiB"), "67108864");
  EXPECT_EQ(canonical("std::chrono::minutes(1)"), "60000 ms");
  EXPECT_EQ(canonical("60 s"), "60000 ms");
  EXPECT_EQ(canonical("10'000"), canonical("10,000"));
  EXPECT_NE(canonical("1 s"), canonical("1000"));
  EXPECT_EQ(
      fields_of("int a = 1; Duration b{}; std::function<void(int c)> d = {}; T* e; bool operator==(T) = default;"),
      (Table{{"a", "1"}, {"b", ""}, {"d", "{}"}, {"e", ""}}));
}

TEST(Reference, ListsEveryErrorCodeWithItsOutcome) {
  const Table table = documented("docs/reference/errors.md", "Error codes");
  const std::string codes = between(code_of("include/keel/base/error.hpp"), "enum class ErrorCode", "};");
  expect_same(matches(codes, std::regex(R"((\w+),)")), names_of(table), "errors.md");

  const std::string cases = between(code_of("src/core/base/error.cpp"), "Outcome outcome_of(", "\n}");
  for (const auto& [code, outcome] : table) {
    const std::size_t at = std::min(cases.find("ErrorCode::" + code + ":"), cases.find("default:"));
    const std::string actual = between(cases.substr(at), "return Outcome::", ";");
    EXPECT_EQ(outcome.empty() ? "unknown" : canonical(outcome), actual) << code;
  }
}

TEST(Reference, ListsEveryOptionWithItsDefault) {
  std::string headers;
  for (const Path& header : files_below("include/keel", {".hpp"})) {
    // The options for C++17 are those of keel.h, which describes them.
    const bool is_listed = header.filename() != "keel17.hpp" && header.filename() != "internal_options.hpp";
    if (is_listed && header.parent_path().filename() != "sim") headers += code_of(header);
  }
  const std::set<std::string> structs = matches(headers, std::regex(R"(\nstruct (\w+(?:Options|Limits)) \{)"));
  expect_same(structs, matches(text_of(options_page), std::regex(R"(\n### (\w+))")), options_page);
  for (const std::string& name : structs) {
    Table fields = fields_of(between(headers, "\nstruct " + name + " {", "\n};"));
    fields.erase("internal");
    const Table table = documented(options_page, name);
    expect_same(names_of(fields), names_of(table), name + " in " + options_page);
    for (const auto& [field, value] : table) {
      if (!fields.contains(field)) continue;
      EXPECT_EQ(canonical(value), canonical(fields.at(field))) << "the default of " << name << "::" << field;
    }
  }
}

TEST(Reference, GivesTheLimitsThatTheCodeHas) {
  struct Limit {
    const char* file;
    const char* constant;
  };
  const std::map<std::string, Limit> limits{
      {"members of a cluster", {"include/keel/raft/configuration.hpp", "max_members"}},
      {"bytes of a cluster's name, an address, or a member's data",
       {"include/keel/raft/configuration.hpp", "max_name_bytes"}},
      {"a message between nodes", {"include/keel/wire/codec.hpp", "max_message_bytes"}},
      {"parts of a snapshot", {"src/stores/storage/snapshot/snapshot_format.hpp", "max_snapshot_parts"}},
      {"pending calls of a `Replica`", {"src/server/group/admission.hpp", "max_calls"}},
      {"pending commands of a `Replica`, together", {"src/server/group/admission.hpp", "max_bytes"}},
      {"pending calls of a `Client`", {"src/client/pending_calls.hpp", "max_pending_calls"}},
      {"pending commands and queries of a `Client`, together", {"src/client/pending_calls.hpp", "max_pending_bytes"}},
      {"requests in progress on one client connection", {"src/client/protocol.hpp", "max_requests"}},
      {"client connections that have not yet identified themselves",
       {"src/server/ports/client_port.hpp", "max_unauthenticated"}},
      {"admin connections", {"src/server/admin/http_server.hpp", "max_connections"}},
      {"header of an admin request", {"src/server/admin/http_server.hpp", "max_header_bytes"}},
      {"body of an admin request", {"src/server/admin/http_server.hpp", "max_body_bytes"}},
      {"time for an admin request to arrive", {"src/server/admin/http_server.hpp", "longest_request"}},
      {"names, password hashes and rules of all users together, which is enough for about 900 users with passwords",
       {"include/keel/raft/access.hpp", "max_users_bytes"}},
      {"bytes of a user's name", {"include/keel/raft/access.hpp", "max_user_name_bytes"}},
      {"bytes of a password", {"src/server/access/passwords.hpp", "max_password_bytes"}},
      {"revoked users, and likewise revoked nodes, before Keel [merges revocations](access.md#taking-access-away)",
       {"include/keel/raft/access.hpp", "max_revocations"}},
      {"ids that are [held out](../guide/membership.md#replace-a-server-by-one-with-another-id), each of which counts "
       "as a revoked node; the next removal ends the oldest hold",
       {"include/keel/raft/access.hpp", "max_held_ids"}},
      {"TLS handshakes in progress at one port", {"src/runtime/tls/acceptor.hpp", "max_handshakes"}},
      {"TLS handshakes in progress from one host", {"src/runtime/tls/acceptor.hpp", "max_handshakes_of_host"}},
      {"bytes of a handshake", {"src/runtime/tls/tls_stream.hpp", "max_bytes"}},
      {"time that a handshake waits for the other side", {"src/runtime/tls/tls_stream.hpp", "longest_handshake"}},
      {"time that a handshake waits for the other side while further handshakes are queued",
       {"src/runtime/tls/acceptor.hpp", "patience_in_crowd"}},
      {"memory of all timers", {"src/runtime/machine/timer_table.hpp", "max_total_bytes"}},
      {"entries that wait for `appended` in a `ThreadedMachine`",
       {"src/runtime/machine/threaded_machine.cpp", "max_announced_bytes"}},
      {"runs of `while_leading` in one term, after which the leader steps down",
       {"src/server/group/leader_work.hpp", "runs_per_term"}},
      {"events that the admin port keeps", {"src/server/ports/event_record.hpp", "most_events"}},
      {"groups that a cluster has ever had, including removed ones", {"src/hosts/catalogue/catalogue.hpp", "max_ids"}},
      {"a key of a range", {"include/keel/base/key_range.hpp", "max_key_bytes"}},
      {"bytes that one command writes to a range, counting 64 extra bytes for each key",
       {"include/keel/replica/ranges.hpp", "max_written_bytes"}},
      {"restarts of a node during which one peer stays down, before that peer [cannot verify the node's "
       "directory](../guide/troubleshooting.md#if-a-peer-cannot-verify-the-directory)",
       {"src/node/identity/peers.hpp", "max_draws"}},
      {"memory of the shared blocks from which a process allocates small entries",
       {"src/core/wire/arena.hpp", "max_arena_bytes"}}};
  std::set<std::string> in_page;
  for (const Row& row : rows_under(options_page, "Limits")) {
    in_page.insert(row.at(0));
    const auto limit = limits.find(row.at(0));
    ASSERT_NE(limit, limits.end()) << "no constant is known for the limit on " << row.at(0);
    const auto [file, constant] = limit->second;
    EXPECT_EQ(canonical(row.at(1)), canonical(between(code_of(file), std::string(" ") + constant + " = ", ";")))
        << row.at(0) << ": " << constant << " in " << file;
  }
  EXPECT_EQ(in_page.size(), limits.size());
}

TEST(Reference, ListsEveryEvent) {
  const std::regex name(R"(\b([A-Z]\w+))");
  const std::string node = between(code_of("include/keel/port/observer.hpp"), "using NodeEvent =", ";");
  const std::string raft = between(code_of("include/keel/raft/event.hpp"), "using RaftEvent =", ";");
  std::set<std::string> events = matches(node + raft, name);
  events.erase("RaftEvent");
  expect_same(events, names_of(documented("docs/reference/events.md", "Events")), "events.md");
}

TEST(Reference, ListsEveryMetric) {
  const std::regex call(R"re((?:gauge|counter|histogram)\(\s*"(\w+)")re");
  std::set<std::string> metrics;
  for (const char* folder : {"src", "apps/keelkv"}) {
    for (const Path& file : files_below(folder, {".cpp"})) {
      if (const std::string code = text_of(file); code.contains("\"keel")) metrics.merge(matches(code, call));
    }
  }
  expect_same(metrics, names_of(documented("docs/reference/admin.md", "Metrics")), "admin.md");
}

TEST(Reference, ListsEveryCmakeOption) {
  expect_same(matches(text_of("CMakeLists.txt"), std::regex(R"(\n(?:option\(|set\((?!KEEL_SANITIZE))(KEEL_\w+))")),
              names_of(documented("docs/reference/building.md", "CMake options")), "building.md");
}

// The fields of a struct, from the code of its header.
std::set<std::string> fields_of(const std::string& code, const std::string& begin, const std::string& end) {
  static const std::regex field(R"((\w+)(?: = [^;]*)?;)");
  const std::size_t first = code.find(begin);
  const auto found = matches(code.substr(first, code.find(end, first) - first), field);
  return {found.begin(), found.end()};
}

TEST(Reference, EachOptionOfAReplicaIsInCOrInTheListOfWhatCLacks) {
  const Table other_names{
      {"admin", "admin_listen"}, {"clients", "client_listen"}, {"tls", "tls_directory"}, {"tune", "tuning"}};
  const auto in_c =
      fields_of(code_of("include/keel/keel.h"), "struct keel_replica_options {", "} keel_replica_options");
  const auto options = fields_of(code_of("include/keel/replica/options.hpp"), "struct ReplicaOptions {", "\n};");
  const std::string page = text_of("docs/reference/c.md");
  const std::size_t heading = page.find("## What C lacks");
  const std::string lacking = page.substr(heading, page.find("\n## ", heading) - heading);
  EXPECT_TRUE(options.contains("cluster") && options.contains("query_threads"));
  for (const std::string& option : options) {
    const std::string name = other_names.contains(option) ? other_names.at(option) : option;
    EXPECT_NE(in_c.contains(name) || in_c.contains(name + "_ms"), lacking.contains("`" + option + "`")) << option;
  }
}

}  // namespace
}  // namespace keel::test::manual
