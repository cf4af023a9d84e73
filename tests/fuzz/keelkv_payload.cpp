// Payloads of RESTORE with arbitrary bytes: refused, or stored within the stated cost as a value that survives a
// snapshot and DUMP.
#include <cstdint>
#include <cstdlib>
#include <string>

#include "keelkv/commands/kv_machine.hpp"
#include "keelkv/data/snapshot_format.hpp"
#include "keelkv/dump/dump_value.hpp"
#include "keelkv/dump/load_value.hpp"
#include "keelkv/dump/rdb_format.hpp"
#include "replay/accepted.hpp"
#include "snapshot_bytes.hpp"

namespace {

// The value of the key afterwards, if any.
const keelkv::KvValue* restore_key(keelkv::KvMachine& machine, std::string_view payload) {
  const std::string_view args[] = {"restore", "k", "0", payload};
  std::string entry;
  keelkv::encode_command(args, entry);
  keel::Command command{.index = keel::Index(1),
                        .term = keel::Term(1),
                        .kind = keel::EntryKind::command,
                        .bytes = std::as_bytes(std::span(entry)),
                        .envelope = {},
                        .context = nullptr};
  machine.apply({&command, 1}, keel::Index(1), [](const keel::Result<keel::Replies>& replies) {
    if (!replies) std::abort();
  });
  const auto* const key = machine.store().look(args[1]);
  return key == nullptr ? nullptr : &key->second.value.value;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace rdb = keelkv::rdb;
  if (size < rdb::checksum_bytes) return 0;
  std::string payload(reinterpret_cast<const char*>(data), size - rdb::checksum_bytes);
  keelkv::snapshot_format::append_fixed(payload, rdb::checksum_of(payload), rdb::checksum_bytes);
  keelkv::KvMachine machine;
  const keelkv::KvValue* const value = restore_key(machine, payload);
  if (value == nullptr) return 0;
  keel::fuzz::was_accepted = true;
  if (machine.store().memory() > rdb::cost_of_loading(payload).growth + keelkv::new_key_overhead) std::abort();

  keelkv::KvMachine loaded;
  if (!keel::restore(loaded, keel::snapshot_of(machine), keel::Index(1), 4096)) std::abort();
  if (loaded.store().hash() != machine.store().hash()) std::abort();

  const auto dumped = rdb::dump_value(*value);
  if (!dumped) return 0;
  const auto again = rdb::load_value(*dumped);
  if (!again || rdb::dump_value(*again) != dumped || memory_of(*again) != memory_of(*value)) std::abort();
  return 0;
}
