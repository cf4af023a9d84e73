// A small application for ranges.
#pragma once

#include <chrono>
#include <sstream>
#include <stdexcept>
#include <string>

#include "keel/replica/ranges.hpp"

namespace keel::test {

// A command is words, and each step of it has a verb and a key:
//
//   set KEY VALUE, del KEY, add KEY     `add` counts, and replies with the count
//   get KEY, list FROM                  reply with a value, or with the keys from there on
//   timer KEY SECONDS                   runs `add KEY` later
//   cancel KEY                          cancels that timer, and replies whether there was one
//   fail KEY, throw KEY                 end the command with an error
inline Result<Reply> execute_range_command(RangeBatch& batch, const Command& command) {
  std::istringstream words{std::string(command.text())};
  Reply reply;
  for (std::string verb, key, value; words >> verb >> key;) {
    if (verb == "set" || verb == "timer") words >> value;
    if (verb == "set") batch.put(key, value);
    if (verb == "del") batch.erase(key);
    if (verb == "get") reply = batch.get(key).value_or("none");
    if (verb == "add") batch.put(key, reply = std::to_string(std::stoull(batch.get(key).value_or("0")) + 1));
    if (verb == "timer")
      (void)command.schedule(key, command.time() + std::chrono::seconds(std::stoi(value)), "add " + key);
    if (verb == "cancel") reply = command.cancel(key) ? "cancelled" : "none";
    if (verb == "fail") return fail(ErrorCode::timed_out, key);
    if (verb == "throw") throw std::runtime_error(key);
    for (const auto& pair : verb == "list" ? batch.scan(key, "", 100) : RangeReader::Pairs())
      reply += pair.first + ",";
  }
  return reply;
}

// A query is a key. Without a database.
inline RangeOptions range_test_options(std::uint64_t split_bytes = 0) {
  return {.execute = execute_range_command,
          .answer = [](const RangeReader& range, std::string_view key) { return range.get(key).value_or("none"); },
          .split_bytes = split_bytes,
          .frees_space = [](ByteView command) { return !command.empty() && command.front() == std::byte{'d'}; }};
}

}  // namespace keel::test
