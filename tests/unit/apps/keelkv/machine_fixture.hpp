#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <gtest/gtest.h>

#include "keelkv/commands/command_table.hpp"
#include "keelkv/commands/kv_machine.hpp"
#include "keelkv/data/kv_store.hpp"
#include "keelkv/resp/command_bytes.hpp"
#include "keelkv/resp/pending_replies.hpp"

namespace keelkv {

using Words = std::vector<std::string_view>;

inline constexpr std::string_view wrong_type = "-WRONGTYPE Operation against a key holding the wrong kind of value";
inline constexpr std::string_view not_an_integer = "-ERR value is not an integer or out of range";

// Splits a line into words. A quoted string like "a b" is one word and may contain \xHH for any byte.
inline std::vector<std::string> words_of(std::string_view line) {
  std::vector<std::string> words;
  for (std::size_t i = 0; i < line.size();) {
    if (line[i] == ' ') {
      ++i;
      continue;
    }
    std::string& word = words.emplace_back();
    const bool quoted = line[i] == '"';
    if (quoted) ++i;
    for (; i < line.size() && line[i] != (quoted ? '"' : ' '); ++i) {
      if (quoted && line.substr(i, 2) == "\\x") {
        word.push_back(static_cast<char>(std::stoi(std::string(line.substr(i + 2, 2)), nullptr, 16)));
        i += 3;
      } else {
        word.push_back(line[i]);
      }
    }
    if (quoted) ++i;
  }
  return words;
}

// A RESP3 reply in readable form: OK, 1, "text", nil, [array], {set}, <map>, ,1.5 and -ERR text.
inline std::string shown(std::string_view& reply) {
  const std::size_t end = reply.find("\r\n");
  const char type = reply.front();
  const std::string line(reply.substr(1, end - 1));
  reply.remove_prefix(end + 2);
  const auto elements = [&](std::size_t count, char open, char close) {
    std::string out(1, open);
    for (std::size_t i = 0; i < count; ++i)
      out += (i == 0 ? "" : " ") + shown(reply);
    return out + close;
  };
  switch (type) {
    case '$': {
      const std::size_t size = std::stoul(line);
      std::string text = "\"" + std::string(reply.substr(0, size)) + "\"";
      reply.remove_prefix(size + 2);
      return text;
    }
    case '_': return "nil";
    case '*': return elements(std::stoul(line), '[', ']');
    case '~': return elements(std::stoul(line), '{', '}');
    case '%': return elements(2 * std::stoul(line), '<', '>');
    case '-':
    case ',': return type + line;
    default: return line;
  }
}

// A state machine and the log that it applies.
class Machine {
 public:
  std::int64_t now = 1'000'000;  // the log's time
  std::int64_t wall = 0;         // this node's clock for reads, if later than `now`
  std::uint64_t max_memory = 0;  // the limit that entries carry
  std::uint32_t version = 1;     // the cluster's machine version

  // Runs a read or a write, given as a line. Returns the reply as formatted by `shown`.
  std::string run(std::string_view line) {
    const std::vector<std::string> words = words_of(line);
    const Words args(words.begin(), words.end());
    const auto resolved = CommandTable::get().resolve(args);
    if (const auto* unknown = std::get_if<CommandTable::Unknown>(&resolved)) return "-" + unknown->error;
    const CommandSpec& spec = *std::get<const CommandSpec*>(resolved);
    const std::string reply = spec.is_read() ? read(std::get<ReadHandler>(spec.handler), args) : apply(args);
    std::string_view rest = reply;
    return shown(rest);
  }

  std::string apply(const Words& args) { return apply_all({args}).at(0); }

  std::vector<std::string> apply_all(const std::vector<Words>& batch) {
    std::vector<std::string> entries;
    for (const Words& args : batch)
      encode_command(args, entries.emplace_back(), max_memory);
    return apply_entries(entries).value();
  }

  // Runs MULTI, these lines, and EXEC.
  std::string apply_transaction(const std::vector<std::string>& lines, const std::vector<WatchedKey>& watched = {}) {
    std::string commands;
    for (const std::string& line : lines) {
      const std::vector<std::string> words = words_of(line);
      append_queued(Words(words.begin(), words.end()), commands);
    }
    std::string entry;
    encode_transaction(watched, lines.size(), commands, entry, max_memory);
    const std::string reply = apply_entries({entry}).value().at(0);
    std::string_view rest = reply;
    return shown(rest);
  }

  void tell_time() {
    std::string entry;
    encode_time(entry);
    apply_entries({entry}).value();
  }

  Result<Replies> apply_entries(const std::vector<std::string>& entries) {
    std::vector<Command> commands;
    for (const std::string& entry : entries) {
      commands.push_back({.index = ++last_,
                          .term = Term(1),
                          .kind = EntryKind::command,
                          .bytes = std::as_bytes(std::span(entry)),
                          .envelope = {.wall_time = WallTime(WallTime::duration(now))},
                          .context = target_});
      commands.back().version = version;
    }
    Result<Replies> replies = fail(ErrorCode::failed, "apply did not answer");
    machine_.apply(commands, last_, [&](Result<Replies> result) { replies = std::move(result); });
    if (replies && target_ != nullptr) {
      for (const Reply& reply : *replies)
        target_->taken(reply.size());
    }
    return replies;
  }

  // Whether the last read found a key that is due to expire.
  [[nodiscard]] bool found_due() const { return found_due_; }
  [[nodiscard]] Index last() const { return last_; }
  // From now on no client waits for replies.
  void nobody_waits() { target_ = nullptr; }
  void set_target(std::shared_ptr<ReplyTarget> target) { target_ = std::move(target); }

  KvMachine& operator*() { return machine_; }
  KvMachine* operator->() { return &machine_; }

 private:
  std::string read(ReadHandler handler, Args args) {
    KvView view(machine_.store(), wall, ++reads_);
    std::string reply;
    RespWriter writer(reply, RespVersion::resp3);
    handler(view, args, writer);
    found_due_ = view.found_due();
    return reply;
  }

  KvMachine machine_;
  Index last_;
  std::uint64_t reads_ = 0;
  bool found_due_ = false;
  std::shared_ptr<ReplyTarget> target_ = std::make_shared<ReplyTarget>(
      RespVersion::resp3, 64u << 20, std::make_shared<ReplyBudget>(ReplyBudget{1u << 30, 0}));
};

// A command line and its expected reply.
struct Exchange {
  std::string_view line;
  std::string_view reply;
};
inline std::string text_of(const StringValue* value) { return value == nullptr ? "(nothing)" : value->text(); }

inline void expect_all(Machine& machine, const std::vector<Exchange>& exchanges) {
  for (const auto& [line, reply] : exchanges)
    EXPECT_EQ(machine.run(line), reply) << line;
}

}  // namespace keelkv
