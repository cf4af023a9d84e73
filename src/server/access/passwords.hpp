#pragma once

#include <memory>
#include <string>
#include <vector>

#include "runtime/net/worker.hpp"

namespace keel {

// Computes password hashes on a worker. Each remote host has its own lane there, so a host that guesses passwords
// delays the others by only one hash. Correct passwords are cached as salted digests, so a pool of connections costs
// one hash.
//
// A password is given as its `tls::digest_of`. Dropping a ticket cancels the call.
class Passwords {
 public:
  static constexpr std::size_t max_remembered = 4096;
  static constexpr std::size_t max_password_bytes = 512;

  explicit Passwords(net::Worker& worker);

  // `done` gets the hash that matches, or an empty text. Without hashes this takes as long as with one, so that its
  // time does not tell which users exist.
  [[nodiscard]] net::Worker::Ticket find_match(std::vector<std::string> hashes, std::string digest,
                                               const std::string& host,
                                               std::move_only_function<void(std::string)> done);
  // A new hash, with a new salt. Error: `unsupported` without OpenSSL.
  [[nodiscard]] net::Worker::Ticket hash(std::string digest, Completion<std::string> done);
  // Returns the hash that has matched `digest` recently, or an empty string. This only searches the cache, and is fast.
  [[nodiscard]] std::string remembered_match(const std::vector<std::string>& hashes, const std::string& digest) const;

 private:
  class Memory;

  net::Worker& worker_;
  const std::shared_ptr<Memory> memory_;  // shared with the worker
};

}  // namespace keel
