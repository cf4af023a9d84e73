#include "server/access/passwords.hpp"

#include <mutex>
#include <set>

#include "runtime/tls/password.hpp"

namespace keel {

class Passwords::Memory {
 public:
  std::string find(const std::vector<std::string>& hashes, const std::string& digest) {
    for (const std::string& hash : hashes) {
      const std::string key = key_of(hash, digest);
      const std::scoped_lock lock(mutex_);
      if (keys_.contains(key)) return hash;
    }
    return {};
  }
  // A full cache evicts its first key. The keys are digests, so the choice is effectively random.
  void add(const std::string& hash, const std::string& digest) {
    std::string key = key_of(hash, digest);
    const std::scoped_lock lock(mutex_);
    if (keys_.size() == max_remembered) keys_.erase(keys_.begin());
    if (!key.empty()) keys_.insert(std::move(key));
  }

 private:
  static std::string key_of(const std::string& hash, const std::string& digest) {
    return tls::digest_of(hash + " " + digest);
  }

  std::mutex mutex_;
  std::set<std::string> keys_;
};

Passwords::Passwords(net::Worker& worker) : worker_(worker), memory_(std::make_shared<Memory>()) {}

net::Worker::Ticket Passwords::find_match(std::vector<std::string> hashes, std::string digest, const std::string& host,
                                          std::move_only_function<void(std::string)> done) {
  auto work = [memory = memory_, hashes = std::move(hashes), digest = std::move(digest)]() -> std::string {
    if (std::string known = memory->find(hashes, digest); !known.empty()) return known;
    if (hashes.empty()) (void)tls::hash_password(digest);
    for (const std::string& hash : hashes) {
      if (!tls::matches_hash(hash, digest)) continue;
      memory->add(hash, digest);
      return hash;
    }
    return {};
  };
  return worker_.compute("from " + host, std::move(work), std::move(done));
}

net::Worker::Ticket Passwords::hash(std::string digest, Completion<std::string> done) {
  auto work = [memory = memory_, digest = std::move(digest)] {
    auto made = tls::hash_password(digest);
    if (made) memory->add(*made, digest);
    return made;
  };
  return worker_.compute("new", std::move(work), std::move(done));
}

std::string Passwords::remembered_match(const std::vector<std::string>& hashes, const std::string& digest) const {
  return memory_->find(hashes, digest);
}

}  // namespace keel
