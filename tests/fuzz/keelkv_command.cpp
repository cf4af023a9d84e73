// Log entries with arbitrary bytes: refused, or applied alike by every replica, whether a caller waits for the reply or
// not.
#include <algorithm>
#include <cstdint>
#include <cstdlib>

#include "keelkv/commands/kv_machine.hpp"
#include "keelkv/resp/command_bytes.hpp"

namespace {

keel::Result<keel::Replies> apply(keelkv::KvMachine& machine, keel::ByteView bytes, std::uint32_t version,
                                  keel::Context context) {
  keel::Command command{.index = keel::Index(1),
                        .term = keel::Term(1),
                        .kind = keel::EntryKind::command,
                        .bytes = bytes,
                        .envelope = {},
                        .context = std::move(context)};
  command.version = version;
  keel::Result<keel::Replies> replies;
  machine.apply({&command, 1}, keel::Index(1),
                [&](keel::Result<keel::Replies> result) { replies = std::move(result); });
  return replies;
}

std::string encoded_again(const keelkv::DecodedEntry& entry) {
  std::string bytes;
  std::string commands;
  for (std::size_t i = 0; i < entry.size(); ++i)
    keelkv::append_queued(entry.command(i), commands);
  switch (entry.kind()) {
    case keelkv::DecodedEntry::Kind::command:
      keelkv::encode_command(entry.command(0), bytes, entry.max_memory(), entry.database());
      break;
    case keelkv::DecodedEntry::Kind::transaction:
      keelkv::encode_transaction(entry.watched(), entry.size(), commands, bytes, entry.max_memory(), entry.database());
      break;
    case keelkv::DecodedEntry::Kind::pipeline:
      keelkv::encode_command(entry.command(0), bytes, entry.max_memory(), entry.database());
      for (std::size_t i = 1; i < entry.size(); ++i)
        keelkv::append_queued(entry.command(i), bytes);
      keelkv::mark_as_pipeline(bytes);
      break;
    case keelkv::DecodedEntry::Kind::time: keelkv::encode_time(bytes); break;
  }
  if (entry.script_terms()) keelkv::prepend_script_terms(*entry.script_terms(), bytes);
  return bytes;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const auto bytes = std::as_bytes(std::span(data, size));
  keelkv::DecodedEntry entry;
  const bool decoded = entry.decode(bytes).has_value();
  if (decoded) {
    const std::string again = encoded_again(entry);
    if (!std::ranges::equal(std::as_bytes(std::span(again)), bytes)) std::abort();  // one spelling each
  }
  const auto all = std::make_shared<keelkv::ReplyBudget>(keelkv::ReplyBudget{1u << 16, 0});
  const auto target = std::make_shared<keelkv::ReplyTarget>(keelkv::RespVersion::resp3, 1u << 16, all);
  keelkv::KvMachine waited_for;
  keelkv::KvMachine alone;
  const std::uint32_t version = size % 4 == 0 ? 1 : alone.machine_version();  // old logs have rules of their own
  const auto replies = apply(waited_for, bytes, version, target);
  const auto nothing = apply(alone, bytes, version, nullptr);
  if (replies.has_value() != nothing.has_value()) std::abort();
  if (replies && (!decoded || replies->size() != 1 || nothing->size() != 1 || !nothing->front().empty())) std::abort();
  const std::size_t trailer = entry.kind() == keelkv::DecodedEntry::Kind::pipeline ? 1 : 0;
  if (replies && replies->front().size() != trailer && replies->front().size() < 3 + trailer) std::abort();
  if (waited_for.store().hash() != alone.store().hash()) std::abort();
  if (waited_for.store().memory() != alone.store().memory()) std::abort();
  return 0;
}
