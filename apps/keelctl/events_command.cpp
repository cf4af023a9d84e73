// keelctl events: what has happened on the nodes of a running cluster.
#include <algorithm>
#include <thread>
#include <tuple>

#include <fmt/format.h>

#include "core/base/json.hpp"
#include "keelctl/admin_nodes.hpp"
#include "keelctl/commands.hpp"
#include "keelctl/output.hpp"

namespace keelctl {
namespace {

constexpr auto follow_interval = std::chrono::milliseconds(500);

struct EventFlags {
  AdminFlags admin;
  bool follow = false;
};

struct ShownEvent {
  std::uint64_t time_ms;
  std::uint64_t node;
  std::uint64_t number;
  std::string text;
  bool is_error;
  std::string name = {};  // these two are empty in the line about events that are gone
  std::string sentence = {};
};

// Reads one node's events, each once.
class EventReader {
 public:
  // Requests the node's new events, unless the previous request is still pending.
  void ask(const AdminNodes& nodes, std::size_t node) {
    if (!asked_.valid()) asked_ = nodes.begin_asking(node, fmt::format("/events?run={}&after={}", run_, last_));
  }
  [[nodiscard]] bool has_answer_by(std::chrono::steady_clock::time_point time) const {
    return asked_.wait_until(time) == std::future_status::ready;
  }

  // Waits for the answer and appends its events. False if the node does not answer; the reason is printed once.
  bool read(std::vector<ShownEvent>& events) {
    const AdminAnswer answer = asked_.get();
    if (!answer.text) {
      if (!std::exchange(is_silent_, true)) print_error(answer.text.error());
      return false;
    }
    is_silent_ = false;
    const std::uint64_t id = answer.number("id");
    const auto* const list = answer.fields.if_contains("events");
    if (list == nullptr || !list->is_array()) return true;
    const boost::json::array& items = list->get_array();
    const std::uint64_t missed = answer.number("missed");
    for (const boost::json::value& item : items) {
      if (!item.is_object()) continue;
      const boost::json::object& event = item.get_object();
      const auto* const error = event.if_contains("error");
      if (missed > 0 && &item == &items.front())
        events.push_back({number_in(event, "time_ms"), id, 0, fmt::format("{} older events are gone", missed), false});
      events.push_back({number_in(event, "time_ms"), id, number_in(event, "number"),
                        std::string(word_in(event, "text")), error != nullptr && error->is_bool() && error->get_bool(),
                        std::string(word_in(event, "name")), std::string(word_in(event, "sentence"))});
    }
    run_ = answer.number("run");
    last_ = answer.number("last");
    return true;
  }

 private:
  std::future<AdminAnswer> asked_;
  std::uint64_t run_ = 0;  // identifies one start of the node; each start numbers its events from 1
  std::uint64_t last_ = 0;
  bool is_silent_ = false;
};

void print(const ShownEvent& event, bool json) {
  if (json) {
    keel::JsonObject line;
    line.add("time_ms", event.time_ms).add("node", event.node).add("error", event.is_error).add("text", event.text);
    if (!event.sentence.empty()) line.add("name", event.name).add("sentence", event.sentence);
    say_line(line.text());
  } else {
    // The names form a column, to search by.
    const std::string what =
        event.sentence.empty() ? event.text : fmt::format("{:<20}  {}", event.name, event.sentence);
    say_line(fmt::format("{}  node {}  {}{}", time_text(keel::WallTime(std::chrono::milliseconds(event.time_ms))),
                         event.node, event.is_error ? "ERROR " : "", what));
  }
}

int events(const EventFlags& flags) {
  const auto nodes = AdminNodes::of(flags.admin);
  if (!nodes) return print_error(nodes.error());
  std::vector<EventReader> readers(nodes->size());
  while (true) {
    std::vector<ShownEvent> found;
    bool all_answered = true;
    const auto next_round = std::chrono::steady_clock::now() + follow_interval;
    for (std::size_t node = 0; node < readers.size(); ++node)
      readers[node].ask(*nodes, node);
    for (EventReader& reader : readers) {
      // A silent node does not hold up the events of the others.
      if (!flags.follow || reader.has_answer_by(next_round)) all_answered = reader.read(found) && all_answered;
    }
    std::ranges::sort(found, {},
                      [](const ShownEvent& event) { return std::tuple(event.time_ms, event.node, event.number); });
    for (const ShownEvent& event : found)
      print(event, flags.admin.json);
    if (!flags.follow) return all_answered ? 0 : not_done;
    if (std::fflush(stdout) != 0) return not_done;
    std::this_thread::sleep_until(next_round);
  }
}

}  // namespace

void add_events_command(CLI::App& app, Chosen& chosen) {
  const auto flags = std::make_shared<EventFlags>();
  CLI::App* const command = app.add_subcommand("events", "Show what has happened on the nodes of a running cluster");
  add_admin_flags(*command, flags->admin);
  command->add_flag("--follow", flags->follow, "Go on with what happens next");
  command->callback([flags, &chosen] { chosen = [flags] { return events(*flags); }; });
}

}  // namespace keelctl
