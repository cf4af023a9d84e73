#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "keelkv/commands/command.hpp"
#include "keelkv/data/database_number.hpp"

namespace keelkv {

// How to return what a command has taken, if its client cannot get the reply.
enum class PutBack : std::uint8_t {
  not_needed,  // the command leaves the element in the store
  list_front,  // the reply has the key, and then elements
  list_back,
  sorted_set,  // the reply has the key, and then members, each with its score
};

// What a request waits for.
struct WaitPlan {
  std::size_t first_key = 0;  // its position among the arguments
  std::size_t keys = 0;
  std::chrono::milliseconds timeout{};  // 0: none
  // Writes with the same key and line compete for the same elements, and are served in the order of their arrival.
  std::string line = {};
  PutBack put_back = PutBack::not_needed;
  DatabaseNumber database = 0;  // of the keys; set by the connection
};

enum class Finding : std::uint8_t {
  nothing,
  something,    // the command would reply with data, or with an error that ends the wait
  only_if_new,  // a new request must run, for example to get WRONGTYPE; one that already waits goes on waiting
};

// Makes a command block. The command's handler never blocks, and replies with a null if it finds nothing; transactions
// and scripts use only the handler. Elsewhere a Waiter decides when to run it.
struct BlockingForm {
  // None if the request does not block, or is invalid: then the handler runs at once.
  std::optional<WaitPlan> (*plan)(Args args) = nullptr;
  // What the handler would find in the key at `args[key]`, after `ahead` other requests of its line were served.
  Finding (*look)(KvView& view, Args args, const WaitPlan& plan, std::size_t key, std::size_t ahead) = nullptr;
  // Optional, for reads: replaces the arguments that refer to the moment of the request.
  void (*pin)(KvView& view, const WaitPlan& plan, std::vector<std::string>& args) = nullptr;
};

// XREAD and XREADGROUP. Defined in blocking/.
extern const BlockingForm stream_read_form;

}  // namespace keelkv
