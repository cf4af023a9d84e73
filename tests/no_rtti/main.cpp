// A program that is compiled with -fno-rtti, and gives a Node its own transport and log store. Keel must not cast those.
#include <cstdio>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "keel/node/node.hpp"
#include "keel/port/simple_machine.hpp"
#include "keel/storage/memory_log_store.hpp"
#include "test_executor.hpp"

namespace {

using namespace keel;

struct Echo final : SimpleMachine {
  Reply execute(const Command& command) override { return std::string(command.text()); }
};

struct NoPeers final : Transport {
  void attach(GroupId /*group*/, TransportReceiver& /*receiver*/) override {}
  void detach(GroupId /*group*/) override {}
  void send(PeerMessage /*message*/) override {}
  void flush() override {}
  void members(GroupId /*group*/, std::span<const Member> /*members*/) override {}
};

class OwnLog final : public LogStore {
 public:
  explicit OwnLog(Executor& executor) : inner_(executor) {}
  Result<Recovered> open() override { return inner_.open(); }
  void write(WriteBatch batch, Completion<void> done) override { inner_.write(std::move(batch), std::move(done)); }
  void read(IndexRange range, std::size_t max_bytes, Completion<std::vector<Entry>> done) override {
    inner_.read(range, max_bytes, std::move(done));
  }
  [[nodiscard]] LogStats stats() const override { return inner_.stats(); }
  void close() override { inner_.close(); }

 private:
  MemoryLogStore inner_;
};

}  // namespace

int main() {
  test::TestExecutor executor;
  NoPeers transport;
  OwnLog log(executor);
  Echo machine;
  std::string reply = "no reply";
  const auto node =
      Node::bootstrap(make_genesis("alone", {Member{.id = NodeId(1), .address = "here"}}), {.raft = {.id = NodeId(1)}},
                      {.transport = transport, .log = log, .machine = machine}, executor);
  if (!node) return std::puts(node.error().message.c_str()), 1;
  executor.advance(std::chrono::seconds(10));
  const std::string command = "hello";
  (*node)->submit(std::as_bytes(std::span(command)), {},
                  [&reply](const Result<Applied>& result) { reply = result ? result->reply : result.error().message; });
  executor.advance(std::chrono::seconds(1));
  std::puts(reply.c_str());
  return reply == command ? 0 : 1;
}
