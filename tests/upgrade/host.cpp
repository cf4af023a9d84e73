// A keel::Host that hosts.py drives through its standard input. It is compiled with the old release too, so it uses nothing newer
// than 0.6.0. Usage: upgrade_host ID DIRECTORY ADMIN JOIN_THROUGH|- ID=ADDRESS... [sessions]
#include "keel/host.hpp"

#include <iostream>
#include <iterator>
#include <span>
#include <sstream>

#include "key_counters.hpp"

namespace {

using keel::Result;
using keel::test::Counters;
using Words = std::vector<std::string>;

template <class T>
Result<std::string> ok_if(const Result<T>& result) {
  return result ? Result<std::string>("ok") : std::unexpected(result.error());
}

// Those of these keys that were not counted exactly once.
Result<std::string> wrong_keys(const keel::Group& group, std::span<const std::string> keys) {
  const auto query = [keys](const Counters& counters) {
    std::string wrong = "wrong:";
    for (const std::string& key : keys) {
      if (counters.get(key) != "1") wrong += " " + key + "=" + counters.get(key);
    }
    return wrong;
  };
  return group.read<Counters>(query).get();
}

Result<std::string> describe(const keel::Group& group) {
  const auto status = group.status().get();
  if (!status) return std::unexpected(status.error());
  std::ostringstream text;
  text << "level " << status->members->format_level << " timers " << status->timers << " names "
       << status->consumers.size();
  return text.str();
}

// The first word is the verb, the second the group.
Result<std::string> answer(keel::Host& host, const Words& words) {
  const std::string& verb = words.at(0);
  const auto number = [&](std::size_t place) { return std::stoull(words.at(place)); };
  const std::uint64_t id = number(1);
  if (verb == "create") return ok_if(host.create_group({.id = id, .voters = {1, 2, 3}}).get());
  if (verb == "import") return ok_if(host.import_group({.id = id, .voters = {1, 2, 3}}, words.at(2)).get());
  if (verb == "move") return ok_if(host.move_group(id, {.from = number(2), .to = number(3)}).get());
  const auto group = host.group(id);
  if (!group) return std::unexpected(group.error());
  if (verb == "add") return ok_if(group->submit(words.at(2) + std::string(500, ' ')).get());  // snapshots come soon
  if (verb == "remind") return ok_if(group->submit(words.at(2) + " 86400000").get());
  if (verb == "name") return ok_if(group->follow(keel::Index(1), {.name = words.at(2)}).next().get());
  if (verb == "split") return ok_if(group->split({.child = number(2), .data = words.at(3)}).get());
  if (verb == "backup") return ok_if(group->backup(words.at(2)).get());
  if (verb == "check") return wrong_keys(*group, std::span(words).subspan(2));
  if (verb == "describe") return describe(*group);
  return keel::fail(keel::ErrorCode::invalid, "unknown verb " + verb);
}

}  // namespace

int main(int argc, char** argv) {
  const Words arguments(argv, argv + argc);
  keel::HostOptions options{
      .cluster = "upgrade", .id = std::stoull(arguments.at(1)), .hosts = {}, .directory = arguments.at(2)};
  options.admin.listen = arguments.at(3);
  if (arguments.at(4) != "-") options.join_through = {arguments.at(4)};
  if (arguments.back() == "sessions") options.sessions.emplace();
  for (const std::string& each : std::span(arguments).first(arguments.size() - (options.sessions ? 1 : 0)).subspan(5))
    options.hosts[std::stoull(each)] = each.substr(each.find('=') + 1);
  options.make_machine = [](const keel::GroupInfo&) { return std::make_unique<Counters>(); };
  options.log = [](const keel::LogLine& line) { std::cerr << line.text << "\n"; };
  options.log_bytes = 0;
  options.segment_bytes = 256u << 10;
  auto host = keel::Host::open(options);
  if (!host) {
    std::cerr << to_string(host.error().code) << ": " << host.error().message << "\n";
    return 1;
  }
  for (std::string line; std::getline(std::cin, line);) {
    std::istringstream text(line);
    const auto reply = answer(*host, Words(std::istream_iterator<std::string>(text), {}));
    if (reply) std::cout << *reply;
    if (!reply) std::cout << "error " << to_string(reply.error().code) << ": " << reply.error().message;
    std::cout << '\n' << std::flush;
  }
}
