// A message broker with delayed delivery.
//   broker serve ID DIRECTORY FILE   one of three servers; the leader appends each message to FILE
//   broker publish                   publishes lines "MILLISECONDS TEXT": the text is delivered after that delay
//   broker consume [INDEX]           prints each message with its index, from INDEX on
#include <sys/file.h>

#include <charconv>
#include <cstdio>
#include <fstream>
#include <iostream>
#include <keel/client.hpp>
#include <keel/replica.hpp>

namespace {

std::uint64_t number_in(std::string_view text) {
  std::uint64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

// The messages stay in the log, and Keel keeps the timers, so this machine has no state of its own.
struct Broker : keel::SimpleMachine {
  std::string execute(const keel::Command& command) override {
    const std::chrono::milliseconds delay(std::min<std::uint64_t>(number_in(command.text()), 1ULL << 40));
    if (command.is_timer() || delay.count() == 0) return "ok";
    const auto set = command.schedule(std::to_string(command.index.value()), command.time() + delay, command.text());
    return set ? "ok" : set.error().message;
  }
  [[nodiscard]] std::optional<std::string> save() const override { return ""; }
  bool load(std::string_view state) override { return state.empty(); }
};

// A message is delivered with its command, or with its timer if it has a delay.
std::optional<std::string_view> message_in(const keel::FollowedCommand& command) {
  if (!command.is_timer() && number_in(command.text()) != 0) return std::nullopt;
  return command.text().substr(command.text().find(' ') + 1);
}

// Stands for another system that all servers can reach: a file of lines "TOKEN INDEX TEXT".
class Archive {
 public:
  explicit Archive(const std::string& path) : out_(std::fopen(path.c_str(), "ae"), &std::fclose), in_(path) {
    if (!out_) throw std::runtime_error("cannot open " + path);
  }

  // Adds the messages that it lacks, and returns the last index that it has. Nothing if a later leader has written.
  std::optional<keel::Index> add(std::uint64_t token, const keel::FollowedBatch& batch) {
    flock(fileno(out_.get()), LOCK_EX);
    in_.clear();
    for (std::string text; in_ >> token_ >> index_;)
      std::getline(in_, text);
    for (const keel::FollowedCommand& command : batch) {
      const auto message = message_in(command);
      if (!message || token < token_ || command.index.value() <= index_) continue;
      const std::string line = std::to_string(token) + " " + std::to_string(command.index.value()) + " ";
      std::fputs((line + std::string(*message) + "\n").c_str(), out_.get());
      std::fflush(out_.get());
    }
    flock(fileno(out_.get()), LOCK_UN);
    return token < token_ ? std::nullopt : std::optional(keel::Index(index_));
  }

 private:
  std::unique_ptr<std::FILE, int (*)(std::FILE*)> out_;
  std::ifstream in_;
  std::uint64_t token_ = 0, index_ = 0;  // of the last line
};

void export_messages(keel::Replica& replica, const std::string& path, const std::stop_token& stop,
                     std::uint64_t token) {
  Archive archive(path);
  const std::optional<keel::Index> last = archive.add(token, {});
  if (!last) return;
  keel::Consumer consumer = replica.follow(last->next(), {.name = "archive"});  // the cluster keeps what it still needs
  const std::stop_callback on_stop(stop, [&] { consumer.close(); });
  while (!stop.stop_requested()) {
    const auto batch = consumer.next().get();
    if (!batch && !stop.stop_requested()) throw std::runtime_error(batch.error().message);  // logged, and tried again
    if (batch && !archive.add(token, *batch)) return;
  }
}

int report(const keel::Error& error) { return std::cerr << error.message << "\n", 1; }

int serve(std::uint64_t id, const std::string& directory, const std::string& archive) {
  Broker broker;
  auto replica = keel::Replica::open({.cluster = "broker",
                                      .id = id,
                                      .members = {{1, "127.0.0.1:7601"}, {2, "127.0.0.1:7602"}, {3, "127.0.0.1:7603"}},
                                      .directory = directory,
                                      .clients = {.listen = "127.0.0.1:" + std::to_string(7610 + id)}},
                                     broker);
  if (!replica) return report(replica.error());
  const auto exporter = replica->while_leading([&](const std::stop_token& stop, const keel::Leadership& lead) {
    std::cout << "exporting with token " << lead.token << std::endl;
    export_messages(*replica, archive, stop, lead.token);
  });
  std::cin.get();  // runs until its input ends
  return 0;
}

int publish(keel::Client& client) {
  for (std::string line; std::getline(std::cin, line);) {
    const auto published = client.submit(line, {.timeout = std::chrono::minutes(2)}).get();
    std::cout << (published ? published->reply : published.error().message) << std::endl;
  }
  return 0;
}

int consume(keel::Client& client, keel::Index from) {
  for (keel::Consumer consumer = client.follow(from, {.timeout = std::chrono::minutes(2)});;) {
    const auto batch = consumer.next().get();
    if (!batch) return report(batch.error());
    for (const keel::FollowedCommand& command : *batch) {
      if (const auto message = message_in(command)) std::cout << command.index.value() << " " << *message << std::endl;
    }
  }
}

}  // namespace

int main(int argc, char** argv) {
  const std::vector<std::string> words(argv + 1, argv + argc);
  const std::string mode = words.empty() ? "" : words[0];
  if (mode == "serve" && words.size() == 4) return serve(number_in(words[1]), words[2], words[3]);
  auto client =
      keel::Client::open({.servers = {"127.0.0.1:7611", "127.0.0.1:7612", "127.0.0.1:7613"}, .cluster = "broker"});
  if (!client) return report(client.error());
  if (mode == "publish") return publish(*client);
  if (mode == "consume") return consume(*client, keel::Index(words.size() > 1 ? number_in(words[1]) : 1));
  return std::cerr << "usage: broker serve ID DIRECTORY FILE | publish | consume [INDEX]\n", 2;
}
