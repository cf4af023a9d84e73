#include "server/group/member_data.hpp"

#include <algorithm>

#include "node/node_internals.hpp"

namespace keel {

void MemberData::heard(NodeId peer, std::string_view data) {
  if (data.size() <= max_name_bytes && (heard_.size() < max_members || heard_.contains(peer))) heard_[peer] = data;
}

std::string_view MemberData::of_leader(const Raft& raft) const {
  if (raft.leader() == raft.options().id && !data_.empty()) return data_;
  const Member* const leader = raft.configurations().current()->find(raft.leader());
  if (leader != nullptr && !leader->data.empty()) return leader->data;
  const auto found = heard_.find(raft.leader());
  return found == heard_.end() ? std::string_view() : found->second;
}

void MemberData::record(Node& node) {
  if (data_.empty() || is_asking_ || pause_timer_.is_set()) return;
  const Raft& raft = node.raft();
  const Member* const self = raft.configurations().current()->find(raft.options().id);
  if (self == nullptr) return;
  if (self->data == data_) {
    if (raft.commit() >= raft.configurations().current_index()) data_.clear();
    return;
  }
  is_asking_ = true;
  const ChangeOptions options{.timeout = longest_pause};
  node.change_members({{.id = self->id, .data = data_}}, options, [this, &node](const Result<Index>& changed) {
    is_asking_ = false;
    if (changed || data_.empty()) return data_.clear();
    pause_timer_.after(pause_, [&node] { NodeInternals::report_readiness(node); });
    pause_ = std::min(2 * pause_, longest_pause);
  });
}

void MemberData::stop() {
  data_.clear();
  pause_timer_.cancel();
}

}  // namespace keel
