#include "sim/trace/trace_writers.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "sim/trace/page_files.hpp"

namespace keel::sim {
namespace {

void write_text(std::FILE* file, std::string_view text) { std::fwrite(text.data(), 1, text.size(), file); }

void write_line(std::FILE* file, std::string_view line) {
  write_text(file, line);
  std::fputc('\n', file);
}

class TextTrace final : public TraceWriter {
 public:
  explicit TextTrace(std::FILE* file) : file_(file) {}

  // A text trace needs no states, because the events already show what changed.
  [[nodiscard]] bool wants_states() const override { return false; }
  void on_trace(const TraceEvent& event) override { write_line(file_, text_line(event)); }
  void finish(std::string_view failure) override {
    if (!failure.empty()) write_line(file_, "failed: " + std::string(failure));
  }

 private:
  std::FILE* file_;
};

// JSON lines, alone or inside a page. The page's code is in src/sim/trace/page/.
class JsonTrace final : public TraceWriter {
 public:
  JsonTrace(std::FILE* file, std::string_view title, std::string_view page = "") : file_(file), page_(page) {
    fill_in("{{style}}\n", page_css);
    fill_in("{{trace}}\n", "");
    write_line(file_, json_begin(title));
  }

  void on_trace(const TraceEvent& event) override { write_line(file_, json_line(event)); }
  void finish(std::string_view failure) override {
    write_line(file_, json_end(failure));
    fill_in("{{script}}\n", page_js);
    write_text(file_, page_);
  }

 private:
  // Writes the page up to `mark`, and `text` in place of the mark.
  void fill_in(std::string_view mark, std::string_view text) {
    const std::size_t at = page_.find(mark);
    if (at == std::string_view::npos) return;
    write_text(file_, page_.substr(0, at));
    write_text(file_, text);
    page_.remove_prefix(at + mark.size());
  }

  std::FILE* file_;
  std::string_view page_;  // what is not written yet
};

constexpr std::size_t cell_width = 31;

std::string cell(const NodeView& state, bool changed) {
  std::string text = (changed ? "*" : " ") + std::string(role_word(state));
  if (state.up && !state.failed) {
    text = fmt::format("{:<14} t{} {}/{}", text, state.term.value(), state.commit.value(), state.last.value());
  }
  if (state.paused) text += " paused";
  return fmt::format("{:<{}}", text, cell_width);
}

std::string seconds(SimTime at) {
  return fmt::format("{:>12.6f}", std::chrono::duration<double>(at.time_since_epoch()).count());
}

// One line with the state of all nodes per moment at which a node has changed, with faults in between.
class TableTrace final : public TraceWriter {
 public:
  TableTrace(std::FILE* file, std::string_view title) : file_(file), title_(title) {}

  void on_trace(const TraceEvent& event) override {
    if (event.at != at_) {
      flush();
      at_ = event.at;
    }
    if (event.kind == TraceKind::state) {
      const auto place = static_cast<std::size_t>(event.node.value()) - 1;
      if (place >= nodes_.size()) nodes_.resize(place + 1);
      nodes_[place] = {*event.state, true};
    } else if (event.other != nobody) {
      cuts_ += fmt::format(" {} {}→{}", event.name, event.node.value(), event.other.value());
    } else if (event.kind == TraceKind::life || event.kind == TraceKind::fault) {
      if (!begun_) head();
      const std::string where = event.node == nobody ? std::string() : fmt::format(" node {}:", event.node.value());
      write_line(file_, fmt::format("{}  --{} {}{}{}", seconds(event.at), where, event.name,
                                    event.name.empty() || event.text.empty() ? "" : " ", event.text));
    }
  }

  void finish(std::string_view failure) override {
    flush();
    if (!failure.empty()) write_line(file_, "failed: " + std::string(failure));
  }

 private:
  struct Column {
    NodeView state;
    bool changed = false;
  };

  void head() {
    begun_ = true;
    write_line(file_, title_);
    write_line(file_, "role, term, commit/last; * has changed");
    std::string line = "     seconds ";
    for (const Column& node : nodes_)
      line += fmt::format(" {:<{}}", fmt::format("node {}", node.state.id.value()), cell_width - 1);
    write_line(file_, line);
  }

  // All changes of one moment share a line.
  void flush() {
    if (!begun_) head();
    if (!cuts_.empty()) write_line(file_, seconds(at_) + "  --" + std::exchange(cuts_, {}));
    std::string line = seconds(at_) + " ";
    bool changed = false;
    for (Column& node : nodes_) {
      changed = changed || node.changed;
      line += cell(node.state, std::exchange(node.changed, false));
    }
    if (changed) write_line(file_, line.substr(0, line.find_last_not_of(' ') + 1));
  }

  std::FILE* file_;
  std::string title_;
  bool begun_ = false;
  SimTime at_{};
  std::vector<Column> nodes_;
  std::string cuts_;  // connections cut and restored at this moment
};

constexpr std::size_t max_text = 100;  // bytes of a note
constexpr std::string_view shade = "rect rgb(255, 232, 226)";

// Removes Mermaid's own syntax: entities start with `#`, comments with `%%`, and statements end with `;` or a line
// break.
std::string plain(std::string_view text) {
  std::string out;
  const bool whole = text.size() <= max_text;
  if (!whole) {
    std::size_t end = max_text;
    while (end > 0 && (static_cast<unsigned char>(text[end]) & 0xc0u) == 0x80u)
      --end;  // keeps UTF-8 characters whole
    text = text.substr(0, end);
  }
  for (const char c : text) {
    switch (c) {
      case '#': out += "#35;"; break;
      case ';': out += "#59;"; break;
      case '%': out += "#37;"; break;
      case '<': out += "#lt;"; break;
      default: out += static_cast<unsigned char>(c) < 0x20 ? ' ' : c;
    }
  }
  if (!whole) out += "…";
  return out;
}

// Omits sender and receiver from the message's text, because the arrow shows them.
std::string without_endpoints(const PeerMessage& message) {
  std::string text = short_form(message);
  const std::string way = fmt::format(" {}→{}", message.from.value(), message.to.value());
  if (const std::size_t at = text.find(way); at != std::string::npos) text.erase(at, way.size());
  return text;
}

struct Named {
  std::string_view name;
  TraceFormat format;
};

constexpr std::array formats = {Named{"text", TraceFormat::text}, Named{"json", TraceFormat::json},
                                Named{"table", TraceFormat::table}, Named{"mermaid", TraceFormat::mermaid},
                                Named{"html", TraceFormat::html}};
constexpr std::array extensions = {Named{".jsonl", TraceFormat::json},      Named{".json", TraceFormat::json},
                                   Named{".table", TraceFormat::table},     Named{".mmd", TraceFormat::mermaid},
                                   Named{".mermaid", TraceFormat::mermaid}, Named{".html", TraceFormat::html},
                                   Named{".htm", TraceFormat::html}};

}  // namespace

std::optional<TraceFormat> trace_format(std::string_view name) {
  for (const Named& known : formats) {
    if (known.name == name) return known.format;
  }
  return std::nullopt;
}

TraceFormat trace_format_of_file(std::string_view path) {
  for (const Named& known : extensions) {
    if (path.ends_with(known.name)) return known.format;
  }
  return TraceFormat::text;
}

std::unique_ptr<TraceWriter> make_trace_writer(std::FILE* file, TraceFormat format, std::string_view title) {
  switch (format) {
    case TraceFormat::text: return std::make_unique<TextTrace>(file);
    case TraceFormat::json: return std::make_unique<JsonTrace>(file, title);
    case TraceFormat::table: return std::make_unique<TableTrace>(file, title);
    case TraceFormat::mermaid: return std::make_unique<MermaidTrace>(file, title);
    case TraceFormat::html: return std::make_unique<JsonTrace>(file, title, page_html);
  }
  return nullptr;
}

void MermaidTrace::add(std::string line) {
  lines_.push_back(std::move(line));
  if (lines_.size() <= limit_) return;
  if (lines_.front() == shade) shaded_before_ = true;
  if (lines_.front() == "end") shaded_before_ = false;
  lines_.pop_front();
  ++left_out_;
}

std::string MermaidTrace::over_all() const {
  const std::uint64_t last = nodes_.empty() ? 1 : nodes_.back().id.value();
  return last == 1 ? "Note over n1: " : fmt::format("Note over n1,n{}: ", last);
}

void MermaidTrace::message(const TraceEvent& event, std::string_view arrow) {
  const std::string why = event.text.empty() ? "" : " (" + std::string(event.text) + ")";
  add(fmt::format("n{}{}n{}: {}{}", event.message->from.value(), arrow, event.message->to.value(),
                  plain(without_endpoints(*event.message)), plain(why)));
}

void MermaidTrace::state(const NodeView& now) {
  const auto place = static_cast<std::size_t>(now.id.value()) - 1;
  if (place >= nodes_.size()) nodes_.resize(place + 1);
  const NodeView before = std::exchange(nodes_[place], now);
  std::string text;
  if (before.id == nobody || role_word(before) != role_word(now) || before.term != now.term) {
    text = std::string(role_word(now));
    if (now.up && !now.failed) text += fmt::format(" of term {}", now.term.value());
  }
  if (now.up && before.commit < now.commit) {
    text += fmt::format("{}commit {}", text.empty() ? "" : ", ", now.commit.value());
  }
  if (!text.empty()) add(fmt::format("Note over n{}: {}", now.id.value(), text));
}

// Connections are cut and restored in groups: one note per moment, where both directions of a pair count as one.
void MermaidTrace::cut(const TraceEvent& event) {
  if (!changed_.empty() && (event.name != change_ || event.at != changed_at_)) flush_cuts();
  if (event.name == "cut" && cuts_.empty()) add(std::string(shade));
  change_ = event.name;
  changed_at_ = event.at;
  changed_.emplace_back(event.node, event.other);
  const auto way = changed_.back();
  if (event.name == "cut") {
    cuts_.insert(way);
  } else if (cuts_.erase(way) > 0 && cuts_.empty()) {
    flush_cuts();
    add("end");
  }
}

void MermaidTrace::flush_cuts() {
  if (changed_.empty()) return;
  std::string text;
  const auto has = [this](NodeId from, NodeId to) {
    return std::ranges::find(changed_, std::pair(from, to)) != changed_.end();
  };
  for (const auto& [from, to] : changed_) {
    const bool both = has(to, from);
    if (both && to < from) continue;
    text += fmt::format("{}{}{}{}", text.empty() ? " " : ", ", from.value(), both ? "↔" : "→", to.value());
  }
  changed_.clear();
  add(over_all() + change_ + text);
}

void MermaidTrace::on_trace(const TraceEvent& event) {
  if (event.other == nobody) flush_cuts();
  switch (event.kind) {
    case TraceKind::delivered: return message(event, "->>");
    case TraceKind::lost: return message(event, "--x");
    case TraceKind::held: return message(event, "--)");
    case TraceKind::state: return state(*event.state);
    case TraceKind::life:
    case TraceKind::fault:
      if (event.other != nobody) return cut(event);
      return add(fmt::format(
          "{}{}{}{}", event.node == nobody ? over_all() : fmt::format("Note over n{}: ", event.node.value()),
          plain(event.name), event.name.empty() || event.text.empty() ? "" : " ", plain(event.text)));
    case TraceKind::client:
      return add(fmt::format("{}#35;{} {} {}",
                             event.node == nobody ? over_all() : fmt::format("Note right of n{}: ", event.node.value()),
                             event.number, event.name, plain(event.text)));
    default: return;  // the other kinds show up as a message or a state
  }
}

void MermaidTrace::finish(std::string_view failure) {
  flush_cuts();
  write_line(file_, "sequenceDiagram");
  if (!title_.empty()) write_line(file_, "title " + plain(title_));
  for (const NodeView& node : nodes_)
    write_line(file_, fmt::format("participant n{} as node {}", node.id.value(), node.id.value()));
  if (left_out_ > 0) {
    write_line(file_, fmt::format("{}{} lines before this are left out", over_all(), left_out_));
  }
  if (shaded_before_) write_line(file_, shade);
  for (const std::string& line : lines_)
    write_line(file_, line);
  if (!cuts_.empty()) write_line(file_, "end");
  if (!failure.empty()) write_line(file_, over_all() + "failed: " + plain(failure.substr(0, failure.find('\n'))));
}

}  // namespace keel::sim
