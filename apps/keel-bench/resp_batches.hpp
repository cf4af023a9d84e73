#pragma once

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

#include "keel-bench/resp_load.hpp"
#include "keel/base/error.hpp"

namespace bench {

// The names under which a server knows the two scripts of Calls::lock.
struct LockScripts {
  std::string take;
  std::string release;
};

// Errors: those of the connection, and `unsupported` if the server refuses a script.
[[nodiscard]] keel::Result<LockScripts> load_lock_scripts(int port, const keel::tls::Context* tls);

// What one client of a load sends, `pipeline` commands at a time. With Calls::lock, one batch takes locks and the next
// one releases them.
class Batches {
 public:
  Batches(const Load& load, const LockScripts& scripts);

  // Valid until the next call.
  [[nodiscard]] std::string_view next(Keys& keys);

 private:
  struct Batch {
    std::string bytes;
    std::size_t command_bytes = 0;
    std::size_t digits_at = 0;  // of the key, in a command
  };
  void add(std::initializer_list<std::string_view> words);

  std::size_t pipeline_;
  std::vector<Batch> batches_;  // take turns, and have the same keys within a round
  std::size_t next_ = 0;
};

}  // namespace bench
