#pragma once

#include <map>
#include <set>
#include <string>

#include "keel/raft/access.hpp"

namespace keel {

// The newest certificate that each user has shown to this node. A revocation names a time, and misses a certificate
// from an authority whose clock is ahead, unless some node knows that the certificate existed already.
//
// Example: this node sees a certificate at 12:00 that claims to be from 12:05. At 12:01 another node removes the user,
// and revokes until 12:01. This node then refuses the certificate, and has the revocation extended to 12:05.
class SeenCertificates {
 public:
  static constexpr std::size_t max_users = 4096;

  void note(const std::string& user, WallTime issued, WallTime now);
  // The time for a revocation of all certificates that the user has now.
  [[nodiscard]] WallTime revoke_until(const std::string& user, WallTime now) const;
  [[nodiscard]] std::set<std::string> users() const;

  void list_changed(const AccessList& before, const AccessList& after, WallTime now);
  // The users whose revocations have missed a certificate, and its time of issue.
  [[nodiscard]] const std::map<std::string, WallTime>& missed() const { return missed_; }
  [[nodiscard]] bool was_missed(const std::string& user, WallTime issued) const;

 private:
  struct Seen {
    WallTime issued;
    WallTime at;  // when this node first saw the certificate
  };

  std::map<std::string, Seen> newest_;
  std::map<std::string, WallTime> missed_;
};

}  // namespace keel
