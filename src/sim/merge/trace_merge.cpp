#include "sim/merge/trace_merge.hpp"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <deque>
#include <fstream>
#include <limits>
#include <map>
#include <optional>

#include <fmt/chrono.h>
#include <fmt/format.h>

#include "core/base/try.hpp"
#include "sim/merge/trace_line.hpp"

namespace keel::sim {
namespace {

constexpr std::int64_t one_second = 1'000'000'000;
constexpr std::int64_t longest_flight = 5 * one_second;  // older messages are considered lost
constexpr std::int64_t longest_silence = 10 * one_second;
constexpr std::int64_t most_skew = one_second;  // the largest difference between two clocks

struct TimedLine {
  std::int64_t at;  // in nanoseconds; for servers since the Unix epoch
  TraceLine fields;
};

void write_fields(std::FILE* out, const TraceLine& fields) {
  std::fputs((fields.json() + '\n').c_str(), out);  // the caller checks the file for errors
}

// One input file.
struct TraceFile {
  std::deque<TimedLine> lines;
  std::string title;
  std::string failure;
  bool has_wall_time = false;
  bool ended = false;  // the trace is complete
};

// Adds the crash that a killed process could not record.
void add_crash_event(TraceFile& source) {
  const std::int64_t at = source.lines.back().at;
  const std::int64_t node = source.lines.back().fields.number("node");
  const auto add = [&](const char* kind) -> TraceLine& {
    return source.lines.emplace_back(TimedLine{at, {}}).fields.set("at", 0).set("kind", kind).set("node", node);
  };
  add("life").set("type", "crash").set("text", "its trace breaks off here");
  add("state").set("role", "down");
}

// `bytes` counts what was read of all files.
Result<TraceFile> read_trace_file(const std::string& path, std::uint64_t& bytes, MergedTrace& report) {
  std::ifstream file(path, std::ios::binary);
  if (!file) return fail(ErrorCode::io, fmt::format("{}: cannot be read: {}", path, std::strerror(errno)));
  TraceFile source;
  std::optional<std::int64_t> base;  // the wall time of the latest line with "begin"
  for (std::string text; std::getline(file, text);) {
    bytes += text.size();
    if (bytes > max_merged_bytes) {
      return fail(ErrorCode::too_large, fmt::format("{}: more than {} bytes in all; cut the files to the time that "
                                                    "matters, and leave each its last line with \"begin\"",
                                                    path, max_merged_bytes));
    }
    if (text.empty()) continue;
    TraceLine fields = TraceLine::parse(text).value_or(TraceLine());
    const std::string_view kind = fields.text("kind");
    if (kind.empty() || (!base && kind != "begin")) {
      ++report.unreadable;
    } else if (kind == "begin") {
      if (!source.ended && !source.lines.empty()) add_crash_event(source);
      source.ended = false;
      base = fields.number("wall");
      source.has_wall_time = *base != 0;
      source.title = fields.text("title");
    } else if (kind == "end") {
      source.ended = true;
      source.failure = fields.text("failure");
    } else {
      source.lines.push_back({base.value_or(0) + fields.number("at"), std::move(fields)});
    }
  }
  if (!base) return fail(ErrorCode::invalid, fmt::format("{}: no trace as JSON lines", path));
  return source;
}

class Merger {
 public:
  Merger(std::vector<TraceFile> sources, std::FILE* out, MergedTrace& report)
      : sources_(std::move(sources)), out_(out), report_(report) {
    begin_ = std::numeric_limits<std::int64_t>::max();
    for (const TraceFile& source : sources_) {
      if (!source.lines.empty()) begin_ = std::min(begin_, source.lines.front().at);
      for (const TimedLine& line : source.lines) {
        if (line.fields.text("kind") == "sent") to_come_[key(line)].push_back(line.at);
      }
    }
  }

  void run() {
    while (TraceFile* source = next()) {
      emit(source->lines.front());
      source->lines.pop_front();
    }
  }
  [[nodiscard]] std::int64_t begin() const { return begin_; }

 private:
  struct Sent {
    std::int64_t id;
    std::int64_t at;
  };

  // A message's text contains type, sender, receiver, term, and what distinguishes messages of one type. Messages with
  // equal texts are matched in order.
  static std::string key(const TimedLine& line) { return std::string(line.fields.text("message")); }

  // Whether the message's sending comes later in the traces, because the sender's clock is ahead.
  bool waits(const TimedLine& line) {
    if (line.fields.text("kind") != "delivered") return false;
    const std::string message = key(line);
    const auto sent = sent_.find(message);
    if (sent != sent_.end() && !sent->second.empty()) return false;
    const auto coming = to_come_.find(message);
    return coming != to_come_.end() && !coming->second.empty() && coming->second.front() - line.at < most_skew;
  }

  TraceFile* next() {
    TraceFile* first = nullptr;
    bool first_waits = true;
    for (TraceFile& source : sources_) {
      if (source.lines.empty()) continue;
      const bool waiting = waits(source.lines.front());
      const bool earlier = first == nullptr || source.lines.front().at < first->lines.front().at;
      if (first == nullptr || (waiting == first_waits ? earlier : first_waits)) {
        first = &source;
        first_waits = waiting;
      }
    }
    return first;
  }

  void emit(TimedLine& line) {
    last_ = std::max(last_, line.at - begin_);
    line.fields.set("at", last_);
    if (const std::string_view kind = line.fields.text("kind"); kind == "sent" || kind == "delivered") {
      line.fields.set("id", kind == "sent" ? send(line) : arrive(line));
    }
    write_fields(out_, line.fields);
    ++report_.events;
  }

  std::int64_t send(const TimedLine& line) {
    const std::string message = key(line);
    to_come_[message].pop_front();
    sent_[message].push_back({++ids_, line.at});
    return ids_;
  }

  std::int64_t arrive(const TimedLine& line) {
    auto& sent = sent_[key(line)];
    while (!sent.empty() && line.at - sent.front().at > longest_flight)
      sent.pop_front();
    if (sent.empty()) return ++ids_;
    const std::int64_t id = sent.front().id;
    sent.pop_front();
    return id;
  }

  std::vector<TraceFile> sources_;
  std::FILE* out_;
  MergedTrace& report_;
  std::int64_t begin_;
  std::int64_t last_ = 0;
  std::int64_t ids_ = 0;
  std::map<std::string, std::deque<std::int64_t>>
      to_come_;                                   // by message: the times of `sent` events that are not written yet
  std::map<std::string, std::deque<Sent>> sent_;  // written, but not delivered yet
};

// A running server records events at every heartbeat. So a server whose trace ends long before the others was killed.
void add_crashes_of_silent_servers(std::vector<TraceFile>& sources) {
  std::int64_t newest = 0;
  for (const TraceFile& source : sources)
    newest = std::max(newest, source.lines.empty() ? 0 : source.lines.back().at);
  for (TraceFile& source : sources) {
    if (source.has_wall_time && !source.ended && !source.lines.empty() &&
        newest - source.lines.back().at > longest_silence) {
      add_crash_event(source);
    }
  }
}

std::string wall_text(std::int64_t at) {
  return fmt::format("{:%Y-%m-%dT%H:%M:%S}.{:03}Z", fmt::gmtime(static_cast<std::time_t>(at / one_second)),
                     at % one_second / 1'000'000);
}

}  // namespace

Result<MergedTrace> merge_traces(std::span<const std::string> files, std::FILE* out, TraceFormat format) {
  if (format != TraceFormat::json && format != TraceFormat::html) {
    return fail(ErrorCode::invalid, "traces that were read are written as json or html only");
  }
  MergedTrace report;
  std::uint64_t bytes = 0;
  std::vector<TraceFile> sources;
  std::string title;
  std::string failure;
  bool walls = false;
  for (const std::string& path : files) {
    KEEL_ASSIGN(auto source, read_trace_file(path, bytes, report));
    walls = walls || source.has_wall_time;
    title += (title.empty() ? "" : ", ") + source.title;
    if (failure.empty()) failure = source.failure;
    sources.push_back(std::move(source));
  }
  if (sources.size() == 1 && !walls) {  // a single trace is copied unchanged
    const auto writer = make_trace_writer(out, format, title);
    for (const TimedLine& line : sources.front().lines)
      write_fields(out, line.fields);
    report.events += sources.front().lines.size();
    writer->finish(failure);
    return report;
  }
  add_crashes_of_silent_servers(sources);
  Merger merger(std::move(sources), out, report);
  if (walls) title += ", from " + wall_text(merger.begin());
  const auto writer = make_trace_writer(out, format, title);
  merger.run();
  writer->finish(failure);
  return report;
}

}  // namespace keel::sim
