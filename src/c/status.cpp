#include <map>
#include <string>
#include <vector>

#include "c/calls.hpp"
#include "c/handles.hpp"
#include "server/admin/configuration_text.hpp"
#include "server/process/server_core.hpp"

namespace keel::c {
namespace {

static_assert(static_cast<int>(RoleName::leader) == KEEL_LEADER);

// A keel_status with all that it points to.
class Status : public keel_status {
 public:
  explicit Status(ServerCore& host)
      : keel_status(),
        status_(host.group().node().status()),
        admin_(host.admin_address()),
        clients_(host.client_address()),
        used_(keel::texts_of(host.group().node().raft().options())) {
    const RaftStatus& raft = status_.raft;
    id = raft.id.value();
    leader = raft.leader.value();
    term = raft.term.value();
    commit = raft.commit.value();
    applied = raft.applied.value();
    first = raft.first.value();
    last = raft.last.value();
    snapshot = status_.snapshot.value();
    timers = status_.timers;
    role = static_cast<int>(raft.role);
    is_member = status_.is_member ? 1 : 0;
    if (status_.not_ready) not_ready = &(not_ready_ = reworded_view_of(*status_.not_ready));
    if (status_.failure) failure = &(failure_ = reworded_view_of(*status_.failure));
    admin_address = admin_.c_str();
    client_address = clients_.c_str();
    members_index = status_.members_index.value();
    settings = point_to_texts(used_, used_pairs_);
    setting_count = used_.size();
    if (status_.members) list(*status_.members);
  }
  Status(const Status&) = delete;
  Status& operator=(const Status&) = delete;

 private:
  using Texts = std::map<std::string, std::string>;

  static const keel_pair* point_to_texts(const Texts& texts, std::vector<keel_pair>& pairs) {
    for (const auto& [name, value] : texts)
      pairs.push_back({name.c_str(), value.c_str()});
    return pairs.data();
  }

  void list(const Configuration& configuration) {
    for (const Member& member : configuration.members)
      members_.push_back({member.id.value(), member.address.c_str(), static_cast<int>(member.role) + 1, member.priority,
                          member.data.c_str()});
    for (const User& user : configuration.access.users)
      users_.push_back({user.name.c_str(), static_cast<int>(user.role) + 1, user.is_enabled ? 1 : 0});
    members = point_to(members_, member_pointers_);
    member_count = members_.size();
    users = point_to(users_, user_pointers_);
    user_count = users_.size();
    shared_ = keel::texts_of(configuration.settings);
    shared_settings = point_to_texts(shared_, shared_pairs_);
    shared_setting_count = shared_.size();
    machine_version = configuration.machine_version;
  }

  NodeStatus status_;
  const std::string admin_;
  const std::string clients_;
  const Texts used_;
  Texts shared_;
  std::vector<keel_pair> used_pairs_;
  std::vector<keel_pair> shared_pairs_;
  keel_error not_ready_{};
  keel_error failure_{};
  std::vector<keel_member_status> members_;
  std::vector<const keel_member_status*> member_pointers_;
  std::vector<keel_user_status> users_;
  std::vector<const keel_user_status*> user_pointers_;
};

}  // namespace

extern "C" keel_error* keel_replica_status(keel_replica* replica, keel_status** status) {
  return guarded([&] {
    keel_status*& output = cleared(status, "status");
    check_may_block();
    ReplicaOwner& owner = *required(replica, "replica").owner;
    auto [done, future] = make_future<std::unique_ptr<Status>>();
    {
      const Owner::Pass pass(owner);
      owner.replica().post([&host = host_of(owner.replica()), done = std::move(done)]() mutable {
        done(std::make_unique<Status>(host));
      });
    }
    output = value_or_refuse(future.get()).release();
  });
}

extern "C" void keel_status_free(keel_status* status) { delete static_cast<Status*>(status); }

}  // namespace keel::c
