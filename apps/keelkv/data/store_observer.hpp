#pragma once

#include <cstdint>

namespace keelkv {

class Outbox;

// Learns which keys change. It is called in the middle of a command, so it must not look at the store.
class KeyObserver {
 public:
  // `key_hash` is `hash_bytes` of a key that may be changed, created or removed.
  virtual void key_changed(std::uint64_t key_hash) = 0;
  virtual void all_keys_changed() = 0;

 protected:
  ~KeyObserver() = default;
};

// Learns what this node's subscribers, waiters and audit log must know about the log. It never changes the state.
class EntryObserver {
 public:
  // Called after each entry that has used its outbox. `context` is the entry's, so it is null unless a caller on this
  // node waits for the entry.
  virtual void entry_applied(const Outbox& outbox, const void* context) = 0;
  // A snapshot has replaced the state. The entries that it covers were not reported.
  virtual void state_replaced() = 0;

 protected:
  ~EntryObserver() = default;
};

}  // namespace keelkv
