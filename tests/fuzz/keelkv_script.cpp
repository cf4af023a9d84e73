// Arbitrary scripts with an arbitrary argument, which follows a zero byte. Each ends with one whole reply, does the same
// on a replica where no client waits, and changes no key if it is stopped. One that needs no Lua does the same in Lua.
#include <cstdint>
#include <cstdlib>

#include "keelkv/commands/kv_machine.hpp"
#include "keelkv/resp/command_bytes.hpp"

namespace {

constexpr std::string_view stopped = "-ERR the script was stopped";

std::string apply(keelkv::KvMachine& machine, std::vector<std::string_view> args, keel::Context context = nullptr,
                  std::uint64_t heap_bytes = 512u << 10) {
  std::string entry;
  keelkv::encode_command(args, entry, 4u << 20);
  keelkv::prepend_script_terms({.max_steps = 50'000, .max_heap_bytes = heap_bytes}, entry);
  keel::Command command{.index = machine.applied_index().next(),
                        .term = keel::Term(1),
                        .kind = keel::EntryKind::command,
                        .bytes = std::as_bytes(std::span(entry)),
                        .envelope = {},
                        .context = std::move(context)};
  std::string reply;
  machine.apply({&command, 1}, command.index,
                [&](keel::Result<keel::Replies> replies) { reply = replies.value().at(0); });
  return reply;
}

// Removes one reply in RESP2.
void take_reply(std::string_view& bytes) {
  const std::size_t end = bytes.find("\r\n");
  if (end == std::string_view::npos || bytes.find_first_of("+-:$*") != 0) std::abort();
  const char type = bytes.front();
  const long size = std::strtol(bytes.data() + 1, nullptr, 10);
  bytes.remove_prefix(end + 2);
  if (type == '$' && size >= 0) bytes = bytes.substr(size + 2);
  for (long i = 0; type == '*' && i < size; ++i)
    take_reply(bytes);
}

void add_keys(keelkv::KvMachine& machine) {
  apply(machine, {"set", "k", "text"});
  apply(machine, {"rpush", "l", "a", "b"});
  apply(machine, {"zadd", "z", "1", "a"});
}

keel::Context waiting_client() {
  const auto all = std::make_shared<keelkv::ReplyBudget>(keelkv::ReplyBudget{64u << 20, 0});
  return std::make_shared<keelkv::ReplyTarget>(keelkv::RespVersion::resp2, 64u << 20, all);
}

// Without any memory for Lua, only a script that does not need it succeeds. The global `type` makes a script need it.
void compare_with_lua(std::vector<std::string_view> eval) {
  keelkv::KvMachine simple;
  add_keys(simple);
  const std::string reply = apply(simple, eval, waiting_client(), 1);
  if (reply.starts_with('-') || eval[1].starts_with('#')) return;
  keelkv::KvMachine in_lua;
  add_keys(in_lua);
  const std::string script = "do local _ = type end " + std::string(eval[1]);
  eval[1] = script;
  const std::string reply_of_lua = apply(in_lua, eval, waiting_client());
  if (reply_of_lua.starts_with(stopped)) return;
  apply(simple, {"script", "flush"});
  apply(in_lua, {"script", "flush"});
  if (reply != reply_of_lua || simple.store().hash() != in_lua.store().hash()) std::abort();
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const std::string_view script = input.substr(0, input.find('\0'));
  const std::vector<std::string_view> eval = {"eval", script, "1", "k",
                                              input.substr(std::min(script.size() + 1, size))};
  keelkv::KvMachine waited_for;
  keelkv::KvMachine alone;
  add_keys(waited_for);
  add_keys(alone);
  const std::uint64_t before = alone.store().hash();

  const std::string reply = apply(waited_for, eval, waiting_client());
  apply(alone, eval);
  std::string_view rest = reply;
  take_reply(rest);
  if (!rest.empty() || waited_for.store().hash() != alone.store().hash()) std::abort();

  apply(alone, {"script", "flush"});
  const bool was_stopped = reply.starts_with(stopped) && !input.contains("was stopped");
  if (was_stopped && alone.store().hash() != before) std::abort();
  compare_with_lua(eval);
  return 0;
}
