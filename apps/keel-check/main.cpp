// keel-check: an exhaustive search through everything that can happen to a small cluster within bounds.
#include <cstdio>
#include <map>

#include <CLI/CLI.hpp>
#include <fmt/format.h>

#include "common/command_line.hpp"
#include "core/base/assert.hpp"
#include "scenario.hpp"

namespace {

using namespace keel::check;

constexpr int violated = 1;
constexpr int usage_error = 2;
constexpr int memory_full = 3;
constexpr int out_of_time = 4;
constexpr int wrong_itself = 5;

const std::map<std::string, Planted>& plants() {
  static const std::map<std::string, Planted> all = {{"forgotten-vote", Planted::forgotten_vote},
                                                     {"early-acknowledgement", Planted::early_acknowledgement},
                                                     {"forged-acknowledgement", Planted::forged_acknowledgement},
                                                     {"silent-loss", Planted::silent_loss},
                                                     {"old-read-index", Planted::old_read_index},
                                                     {"mislabeled-snapshot", Planted::mislabeled_snapshot}};
  return all;
}

std::vector<std::string> plants_by_name() {
  std::vector<std::string> names;
  for (const auto& [name, bug] : plants())
    names.push_back(name);
  return names;
}

double rate(const Progress& progress) {
  return progress.seconds > 0 ? static_cast<double>(progress.states) / progress.seconds : 0;
}

void print_progress(const Progress& now) {
  fmt::print(stderr, "depth {:>3}: {} states, {} queued, {:.0f} states/s, {:.0f} s\n", now.depth, now.states,
             now.waiting, rate(now), now.seconds);
}

void add_bounds(CLI::App& app, Bounds& bounds) {
  app.add_option("--nodes", bounds.nodes, "Number of nodes")->capture_default_str();
  app.add_option("--learners", bounds.learners, "Number of these nodes that are learners")->capture_default_str();
  app.add_option("--terms", bounds.terms, "Maximum number of new terms")->capture_default_str();
  app.add_option("--commands", bounds.of(Budget::commands), "Maximum number of commands proposed")
      ->capture_default_str();
  app.add_option("--inflight", bounds.inflight, "Maximum number of messages in flight at the same time")
      ->capture_default_str();
  app.add_option("--losses", bounds.of(Budget::losses), "Maximum number of messages lost")->capture_default_str();
  app.add_option("--duplicates", bounds.of(Budget::duplicates), "Maximum number of messages delivered twice")
      ->capture_default_str();
  app.add_option("--crashes", bounds.of(Budget::crashes),
                 "Maximum number of power cuts, each followed by a restart; unfinished writes survive up to any point")
      ->capture_default_str();
  app.add_option("--elections", bounds.of(Budget::elections), "Maximum number of election timer expiries")
      ->capture_default_str();
  app.add_option("--heartbeats", bounds.of(Budget::heartbeats), "Maximum number of heartbeat timer expiries")
      ->capture_default_str();
  app.add_option("--quorum-checks", bounds.of(Budget::quorum_checks), "Maximum number of CheckQuorum timer expiries")
      ->capture_default_str();
  app.add_option("--stalls", bounds.of(Budget::stalls), "Maximum number of stalled writes")->capture_default_str();
  app.add_option("--transfers", bounds.of(Budget::transfers), "Maximum number of leadership transfers")
      ->capture_default_str();
  app.add_option("--step-downs", bounds.of(Budget::step_downs), "Maximum number of leaders asked to step down")
      ->capture_default_str();
  app.add_option("--unreachables", bounds.of(Budget::unreachables),
                 "Maximum number of times a leader is told that a peer is unreachable")
      ->capture_default_str();
  app.add_option("--reads", bounds.of(Budget::reads), "Maximum number of reads, from leaders and followers")
      ->capture_default_str();
  app.add_option("--late-notices", bounds.of(Budget::late_notices),
                 "Maximum number of durability notices repeated after a later one")
      ->capture_default_str();
  app.add_option(
         "--lost-tails", bounds.of(Budget::lost_tails),
         "Maximum number of times that a node loses its last durable entry and knows it, running or in a restart")
      ->capture_default_str();
  app.add_option("--snapshots", bounds.of(Budget::snapshots),
                 "Maximum number of snapshots taken; any node may install each of them, at any later time")
      ->capture_default_str();
  app.add_option("--changes", bounds.of(Budget::changes),
                 "Maximum number of changes of the members; the leader gives any nodes any roles that it accepts")
      ->capture_default_str();
  app.add_flag("!--no-pre-vote", bounds.pre_vote, "Disable PreVote");
  app.add_flag("!--no-check-quorum", bounds.check_quorum, "Disable CheckQuorum and leader stickiness");
  app.add_flag("!--no-eager-commit", bounds.eager_commit, "Send a new commit index only with the next regular message");
  app.add_flag("--single-entries", bounds.single_entries, "Send at most one entry per append message");
  app.add_option_function<std::string>(
         "--planted", [&bounds](const std::string& name) { bounds.planted = plants().at(name); },
         "Plant a bug in the environment of the nodes, to test the checker")
      ->transform(keel::apps::any_spelling())
      ->check(CLI::IsMember(plants_by_name()));
  app.add_option("--seconds", bounds.seconds, "Stop after this many seconds; 0: no limit")->capture_default_str();
}

void print(const Bounds& bounds, const Outcome& outcome) {
  const Progress& end = outcome.progress;
  fmt::print("{} distinct states, {} transitions, depth {}\n", end.states, end.steps, end.depth);
  fmt::print("{} distinct node states, {} distinct messages; memory for {} states\n", outcome.node_states,
             outcome.messages, outcome.capacity);
  fmt::print("skipped: {} steps over the limit of messages in flight, {} beyond the last term\n", outcome.too_many,
             outcome.too_late);
  fmt::print("{:.1f} s, {:.1f} million states per minute\n", end.seconds, rate(end) * 60 / 1e6);
  fmt::print("probability that a hash collision hid a state: at most {:.1e}\n", outcome.miss());
  switch (outcome.ending) {
    case Ending::finished: return fmt::print("finished: no violation within these bounds\n");
    case Ending::memory_full:
      return fmt::print("not finished: memory full ({}); no violation so far; increase --memory or reduce the bounds\n",
                        outcome.full);
    case Ending::out_of_time:
      return fmt::print("not finished: time limit reached; no violation within {} steps from the start\n", end.depth);
    case Ending::violated: break;
  }
  fmt::print(
      "\nVIOLATION, reached by this shortest scenario:\n\n{}\nAs a test, for a file in tests/unit/core/raft/:\n\n{}",
      describe_steps(outcome), as_test(bounds, outcome));
}

int status_of(Ending ending) {
  if (ending == Ending::finished) return 0;
  if (ending == Ending::violated) return violated;
  return ending == Ending::memory_full ? memory_full : out_of_time;
}

int run(const Bounds& bounds) {
  try {
    fmt::print("keel-check {}\n", flags_of(bounds));
    std::fflush(stdout);
    Explorer explorer(bounds);
    const Outcome outcome = explorer.run(print_progress);
    print(bounds, outcome);
    return status_of(outcome.ending);
  } catch (const std::bad_alloc&) {
    fmt::print("not finished: memory full (the system has less memory than --memory allows)\n");
    return memory_full;
  } catch (const keel::InvariantBroken& broken) {
    fmt::print("not finished: internal invariant of keel-check violated: {}\n", broken.what());
    return wrong_itself;
  }
}

}  // namespace

int main(int argc, char** argv) {
  Bounds bounds;
  std::string memory = "4G";
  CLI::App app{
      "Explores every order of events in a small Raft cluster within bounds, breadth first.\n"
      "Exit status: 0 finished without violation, 1 violation found, 2 invalid flags;\n"
      "not finished: 3 memory full, 4 time limit reached, 5 internal error.",
      "keel-check"};
  add_bounds(app, bounds);
  app.add_option("--memory", memory, "Maximum memory in bytes, or with suffix K, M or G")
      ->type_name("SIZE")
      ->capture_default_str();
  try {
    keel::apps::parse_command_line(app, argc, argv);
  } catch (const CLI::ParseError& error) {
    return app.exit(error) == 0 ? 0 : usage_error;
  }
  keel::Result<void> good = {};
  if (auto bytes = parse_memory(memory)) {
    bounds.memory = *bytes;
    good = validate(bounds);
  } else {
    good = std::unexpected(bytes.error());
  }
  if (!good) {
    fmt::print(stderr, "keel-check: {}\n", good.error().message);
    return usage_error;
  }
  return run(bounds);
}
