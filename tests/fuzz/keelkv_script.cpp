// Arbitrary scripts with an arbitrary argument, which follows a zero byte. Each ends with one whole reply, does the same
// on a replica where no client waits, and changes no key if it is stopped.
#include <cstdint>
#include <cstdlib>

#include "keelkv/commands/kv_machine.hpp"
#include "keelkv/resp/command_bytes.hpp"

namespace {

std::string apply(keelkv::KvMachine& machine, std::vector<std::string_view> args, keel::Context context = nullptr) {
  std::string entry;
  keelkv::encode_command(args, entry, 4u << 20);
  keelkv::prepend_script_terms({.max_steps = 50'000, .max_heap_bytes = 512u << 10}, entry);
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

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const std::string_view script = input.substr(0, input.find('\0'));
  const std::vector<std::string_view> eval = {"eval", script, "1", "k",
                                              input.substr(std::min(script.size() + 1, size))};
  keelkv::KvMachine waited_for;
  keelkv::KvMachine alone;
  for (keelkv::KvMachine* const machine : {&waited_for, &alone}) {
    apply(*machine, {"set", "k", "text"});
    apply(*machine, {"rpush", "l", "a", "b"});
    apply(*machine, {"zadd", "z", "1", "a"});
  }
  const std::uint64_t before = alone.store().hash();

  const auto all = std::make_shared<keelkv::ReplyBudget>(keelkv::ReplyBudget{64u << 20, 0});
  const std::string reply =
      apply(waited_for, eval, std::make_shared<keelkv::ReplyTarget>(keelkv::RespVersion::resp2, 64u << 20, all));
  apply(alone, eval);
  std::string_view rest = reply;
  take_reply(rest);
  if (!rest.empty() || waited_for.store().hash() != alone.store().hash()) std::abort();

  apply(alone, {"script", "flush"});
  const bool was_stopped = reply.starts_with("-ERR the script was stopped") && !input.contains("was stopped");
  if (was_stopped && alone.store().hash() != before) std::abort();
  return 0;
}
