#include "server/ports/event_record.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/base/json.hpp"
#include "runtime/events/event_text.hpp"

namespace keel {
namespace {

constexpr std::size_t most_election_texts = 64;

std::uint64_t milliseconds(WallTime time) { return static_cast<std::uint64_t>(time.time_since_epoch().count()); }

}  // namespace

EventRecord::EventRecord(NodeId node, const Executor& executor)
    : node_(node), executor_(executor), run_(milliseconds(executor.wall_now())) {}

EventMask EventRecord::wants() const {
  return all_events & ~(bit_of<CommitAdvanced>() | bit_of<EntriesAppended>() | bit_of<MessageRejected>());
}

void EventRecord::on_event(const Event& event) {
  const auto* raft = std::get_if<RaftEvent>(&event.what);
  if (raft != nullptr) {
    if ((wants() & (EventMask{1} << raft->index())) == 0) return;  // wanted by another observer
    const auto* campaign = std::get_if<CampaignStarted>(raft);
    const auto* change = std::get_if<LeaderChanged>(raft);
    if (campaign != nullptr && !campaign->pre_vote) ++elections_;
    if (change != nullptr && change->leader != nobody) ++leader_changes_;
  }
  if (std::holds_alternative<LeftCluster>(event.what)) has_left_cluster_ = true;
  std::string text = describe_what(event.what).substr(0, longest_text);
  if (raft != nullptr && repeats_attempt(*raft, text)) return;
  append({executor_.wall_now(), is_error(event.what), event_name(event.what), std::move(text),
          event_sentence(event.what).substr(0, longest_text)});
}

void EventRecord::add(std::string_view name, std::string_view fields, std::string_view sentence, bool is_error) {
  append({executor_.wall_now(), is_error, name, fmt::format("{} {}", name, fields).substr(0, longest_text),
          std::string(sentence.substr(0, longest_text))});
}

void EventRecord::append(Line line) {
  if (lines_.size() == most_events) lines_.pop_front();
  lines_.push_back(std::move(line));
  ++last_;
}

// Without a majority, the same pre-vote is held every election timeout. Its lines would soon push the cause of the
// outage out of the record.
bool EventRecord::repeats_attempt(const RaftEvent& event, const std::string& text) {
  const auto* role = std::get_if<RoleChanged>(&event);
  const bool is_attempt = std::holds_alternative<CampaignStarted>(event) || std::holds_alternative<VoteCast>(event) ||
                          (role != nullptr && role->role == RoleName::candidate);
  if (!is_attempt) {
    if (role != nullptr || std::holds_alternative<TermChanged>(event) || std::holds_alternative<LeaderChanged>(event))
      attempts_.clear();
    return false;
  }
  if (std::ranges::find(attempts_, text) != attempts_.end()) return true;
  if (attempts_.size() < most_election_texts) attempts_.push_back(text);
  return false;
}

std::string EventRecord::json(std::uint64_t run, std::uint64_t after) const {
  if (run != run_ || after > last_) after = 0;
  const std::uint64_t before_first = last_ - lines_.size();
  const std::uint64_t begin = std::max(after, before_first);
  std::vector<JsonObject> events;
  for (std::uint64_t number = begin + 1; number <= last_; ++number) {
    const Line& line = lines_[number - before_first - 1];
    events.push_back(JsonObject()
                         .add("number", number)
                         .add("time_ms", milliseconds(line.at))
                         .add("error", line.is_error)
                         .add("text", line.text)
                         .add("name", line.name)
                         .add("sentence", line.sentence));
  }
  return JsonObject()
      .add("id", node_.value())
      .add("run", run_)
      .add("last", last_)
      .add("missed", begin - after)
      .add("events", events)
      .text();
}

}  // namespace keel
