#pragma once

#include <cstdint>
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
  // A lagging node may see a certificate that is newer than a removal which it has yet to learn of. Once the node has
  // confirmed its list, any further removal is later than the certificate. `begin_confirmation` returns false if the
  // user's certificate needs no confirmation, or has one in progress.
  [[nodiscard]] bool begin_confirmation(const std::string& user);
  void end_confirmation(const std::string& user, WallTime issued, bool has_worked);
  // The time for a revocation of all certificates that the user has now.
  [[nodiscard]] WallTime revoke_until(const std::string& user, WallTime now) const;
  [[nodiscard]] std::set<std::string> users() const;

  void list_changed(const AccessList& before, const AccessList& after, WallTime now);
  // The users whose revocations have missed a certificate, and its time of issue.
  [[nodiscard]] const std::map<std::string, WallTime>& missed() const { return missed_; }
  [[nodiscard]] bool was_missed(const std::string& user, WallTime issued) const;

 private:
  enum class Confirmation : std::uint8_t { none, in_progress, done };
  struct Seen {
    WallTime issued;
    WallTime at;  // when this node first saw the certificate
    Confirmation confirmation = Confirmation::none;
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
