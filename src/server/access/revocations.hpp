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

  // `is_list_current`: this node is in touch with a leader and has caught up, so it knows of earlier removals.
  void note(const std::string& user, WallTime issued, WallTime now, bool is_list_current);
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
    // Otherwise the certificate may be newer than a removal that this node has yet to learn of.
    bool was_list_current = false;
  };

  std::map<std::string, Seen> newest_;
  std::map<std::string, WallTime> missed_;
};

// Format level 2 holds 1,024 revocations of users, and its servers do not understand merged ones. They do refuse a
// disabled user. So a further revocation is parked as a disabled user without a password, whose rules keep the time:
// "revoked:1798541729000".

[[nodiscard]] bool is_parked(const User& user);
// Turns parked users back into revocations, as an edit should see them. The result may exceed the limit on revocations.
[[nodiscard]] AccessList unpark_revocations(AccessList access);
// Parks the revocations that exceed the limit. A parked revocation also refuses new certificates, so users who have
// presented a new certificate are spared if possible. `stored` is the list in force. Error: `wrong_version`, if the
// list of users is full too.
[[nodiscard]] Result<void> park_revocations(AccessList& access, const AccessList& stored, const SeenCertificates& seen);

}  // namespace keel
