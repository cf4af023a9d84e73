// Three nodes that run releases of one program.
#pragma once

#include <stdexcept>

#include "programs.hpp"
#include "runtime/machine/batch_results.hpp"

namespace keel::test {

enum class Release : std::uint8_t {
  first,       // refuses orders that begin with "x", by mistake
  fixed,       // accepts them
  typo,        // refuses all orders
  forgetful,   // answers as the first, and stores nothing
  new_format,  // is the first, and saves other bytes
  unrecorded,  // is the first, and records no results
  crashing,    // is the first, and crashes where that refuses
  unsaving,    // is the first, and fails to save
  reworded,    // is the first, with other words in its replies
};

class OrderBook final : public SimpleMachine {
 public:
  explicit OrderBook(Release release) : release_(release) {}

  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
    if (!hangs_) SimpleMachine::apply(commands, up_to, std::move(done));
  }
  Reply execute(const Command& command) override {
    const bool refuses = release_ == Release::typo || (command.text().starts_with('x') && release_ != Release::fixed);
    if (!refuses && release_ != Release::forgetful) orders_ += command.text();
    Reply reply = refuses ? "refused" : "stored";
    if (release_ == Release::reworded) reply += "!";
    command.record_result(refuses && release_ == Release::crashing ? BatchResults::crash : reply);
    return reply;
  }
  [[nodiscard]] std::optional<std::string> save() const override {
    if (release_ == Release::unsaving) throw std::runtime_error("cannot encode a value");
    return (release_ == Release::new_format ? "2" : "1") + orders_;
  }
  bool load(std::string_view state) override {
    orders_ = state.substr(1);
    return true;
  }
  [[nodiscard]] MachineTraits machine_traits() override { return {.records_results = release_ != Release::unrecorded}; }
  void compute_digest(Completion<StateDigest> done) override {
    if (!is_slow_) return StateMachine::compute_digest(std::move(done));
    digest_ = std::move(done);
  }
  [[nodiscard]] const std::string& orders() const { return orders_; }
  void spoil() { orders_.clear(); }
  // The next digest never ends.
  void slow_down() { is_slow_ = true; }
  // The next batch never ends.
  void hang() { hangs_ = true; }

 private:
  Release release_;
  std::string orders_;
  bool is_slow_ = false;
  bool hangs_ = false;
  Completion<StateDigest> digest_;
};

// A base class, so that the machines outlive the nodes.
struct OrderBooks {
  std::map<std::uint64_t, std::unique_ptr<OrderBook>> books;
};

class Releases : private OrderBooks, public Programs {
 protected:
  void SetUp() override {
    run_everywhere(Release::first);
    lead(1);
    ASSERT_EQ(order(1, "a"), "stored");
    ASSERT_EQ(order(1, "x"), "refused");
  }
  void hold_differing_releases() { holds_ = true; }
  void tune(std::function<void(NodeOptions&)> change) { tune_ = std::move(change); }
  // From now on, all releases start under this name.
  void misname(Release name) { name_ = name; }
  // Kills the node, and starts it with this release.
  void run(std::uint64_t id, Release release, Index accepted = {}) {
    auto book = std::make_unique<OrderBook>(release);
    const auto adjust = [&](NodeOptions& options) {
      options.accept_results_up_to = accepted;
      options.release = 1u + std::to_underlying(name_.value_or(release));
      options.hold_differing_release = holds_;
      if (tune_) tune_(options);
    };
    start(id, {.adjust = adjust, .instead = book.get()});
    books[id] = std::move(book);
  }
  void run_everywhere(Release release) {
    for (const std::uint64_t id : {1, 2, 3})
      run(id, release);
    wait(8s);
  }
  std::string order(std::uint64_t id, std::string_view text) {
    const Command1 ended = submit(id, text);
    return ended->ok() ? (*ended->result)->reply : ended->text();
  }
  bool is_ready(std::uint64_t id) { return status(id).readiness == Readiness::ready; }
  const std::string& books_of(std::uint64_t id) { return books.at(id)->orders(); }
  void spoil(std::uint64_t id) { books.at(id)->spoil(); }
  void slow_down(std::uint64_t id) { books.at(id)->slow_down(); }
  void hang(std::uint64_t id) { books.at(id)->hang(); }
  // What a local read sees; "-" if the node serves none within 10 ms.
  std::string read(std::uint64_t id) {
    const auto seen = std::make_shared<std::string>("-");
    node(id).read({.level = ReadLevel::local}, [seen, book = books.at(id).get()](const Result<Index>& point) {
      if (point) *seen = book->orders();
    });
    wait(10ms);
    return *seen;
  }
  void expect_everywhere(const std::string& orders) {
    for (const std::uint64_t id : {1, 2, 3}) {
      EXPECT_EQ(describe(status(id).readiness), "ready") << id;
      EXPECT_EQ(read(id), orders) << id;
    }
  }

 private:
  bool holds_ = false;
  std::function<void(NodeOptions&)> tune_;
  std::optional<Release> name_;
};

}  // namespace keel::test
