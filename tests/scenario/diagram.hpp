#pragma once

#include <cstdio>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "keel/sim/world.hpp"
#include "sim/trace/trace_writers.hpp"

namespace keel::sim::test {

// Writes a test's run as a sequence diagram for ./dev scenarios. Omits heartbeats unless the test holds or drops them,
// and notes when time passes without other messages.
class Diagram final : public TraceSink {
 public:
  // For the first World of the running test if KEEL_SCENARIO_DIAGRAMS names a folder; otherwise null.
  static std::unique_ptr<Diagram> of_this_test();
  ~Diagram() override;

  [[nodiscard]] bool wants_states() const override { return true; }
  void on_trace(const TraceEvent& event) override;
  [[nodiscard]] bool has_begun() const { return begun_; }
  // Between these calls nothing is drawn; only the resulting node states are shown afterwards.
  void look_away() { looks_ = false; }
  void look() { looks_ = true; }

 private:
  static constexpr std::size_t max_lines = 100'000;  // the page only shows both ends
  explicit Diagram(std::FILE* file) : file_(file), writer_(file, "", max_lines) {}
  [[nodiscard]] bool is_shown(const TraceEvent& event);
  [[nodiscard]] bool is_new(const PeerMessage& message);
  void begin(SimTime at);

  std::FILE* file_;
  MermaidTrace writer_;
  std::vector<NodeView> states_;                           // before the diagram starts
  std::set<std::uint64_t> chosen_;                         // messages that the test has held
  std::map<std::pair<NodeId, NodeId>, std::string> lost_;  // the last lost message on each link
  SimTime last_{};
  bool begun_ = false;
  bool looks_ = true;
};

// A World that can write a diagram.
class World : public sim::World {
 public:
  explicit World(WorldOptions options = {}) : sim::World(std::move(options)), diagram_(Diagram::of_this_test()) {
    if (diagram_) add_sink(*diagram_);
  }

  NodeId elect() {
    const Aside aside(diagram_.get());
    return sim::World::elect();
  }
  void elect(NodeArg node) {
    const Aside aside(diagram_.get());
    sim::World::elect(node);
  }
  // Leaves out what `act` does, and shows only the resulting states.
  template <class Act>
  void unseen(Act act) {
    if (diagram_) diagram_->look_away();
    act();
    if (diagram_) diagram_->look();
  }
  // Ends the diagram: the rest is the same in each test.
  void story_ends() {
    if (diagram_) diagram_->look_away();
  }

 private:
  // Leaves the initial election out of the diagram.
  struct Aside {
    explicit Aside(Diagram* diagram) : diagram(diagram == nullptr || diagram->has_begun() ? nullptr : diagram) {
      if (this->diagram != nullptr) this->diagram->look_away();
    }
    ~Aside() {
      if (diagram != nullptr) diagram->look();
    }
    Aside(const Aside&) = delete;
    Aside& operator=(const Aside&) = delete;
    Diagram* diagram;
  };

  std::unique_ptr<Diagram> diagram_;
};

}  // namespace keel::sim::test
