#pragma once

#include <cstdint>
#include <deque>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "keel/sim/trace_writer.hpp"

namespace keel::sim {

// A sequence diagram of the last lines, as many as a browser can draw.
class MermaidTrace final : public TraceWriter {
 public:
  static constexpr std::size_t max_lines = 400;
  MermaidTrace(std::FILE* file, std::string_view title, std::size_t limit = max_lines)
      : file_(file), title_(title), limit_(limit) {}
  void on_trace(const TraceEvent& event) override;
  void finish(std::string_view failure) override;

 private:
  void add(std::string line);
  void message(const TraceEvent& event, std::string_view arrow);
  void state(const NodeView& now);
  void cut(const TraceEvent& event);
  void flush_cuts();
  [[nodiscard]] std::string over_all() const;

  std::FILE* file_;
  std::string title_;
  std::size_t limit_;
  std::vector<NodeView> nodes_;
  std::set<std::pair<NodeId, NodeId>> cuts_;
  std::vector<std::pair<NodeId, NodeId>> changed_;  // connections cut or restored at this moment, not written yet
  std::string change_;
  SimTime changed_at_{};
  std::deque<std::string> lines_;
  std::uint64_t left_out_ = 0;
  bool shaded_before_ = false;  // a partition was active at the end of the omitted lines
};

}  // namespace keel::sim
