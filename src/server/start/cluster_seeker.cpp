#include "server/start/cluster_seeker.hpp"

#include <algorithm>
#include <chrono>
#include <ranges>
#include <utility>

#include <fmt/format.h>

#include "core/raft/holds.hpp"
#include "node/identity/newcomer.hpp"
#include "node/node_internals.hpp"
#include "runtime/transport/tcp/tcp_hub.hpp"
#include "server/start/beacon.hpp"
#include "stores/storage/catalogue_group.hpp"

namespace keel {
namespace {

constexpr Duration between_rounds = std::chrono::milliseconds(350);
// All servers ask all at a founding, and each call may need a TLS handshake.
constexpr Duration pause_for_each_address = std::chrono::milliseconds(50);
constexpr std::size_t few_addresses = 8;
constexpr Duration cycle_for_each_further_address = std::chrono::milliseconds(8);
constexpr Duration between_own_verdicts = std::chrono::milliseconds(50);
constexpr Duration between_wait_lines = std::chrono::seconds(2);
constexpr int haste_before_founding = 4;  // divides the pause between rounds
constexpr std::size_t enough_reason_bytes = 1500;

std::string nodes_text(const std::set<NodeId>& ids) {
  std::string text = ids.size() == 1 ? "node" : "nodes";
  for (const NodeId id : ids)
    text += fmt::format("{} {}", id == *ids.begin() ? "" : ",", id.value());
  return text;
}

std::string_view way_to_recover(const Node& node) {
  if (node.raft().options().group != catalogue_group)
    return "use 'keelctl recover' (docs/guide/backup-and-recovery.md)";
  return "back up the groups with `BackupOptions::whole_log`, and restore them into a new cluster "
         "(docs/guide/troubleshooting.md)";
}

std::string summary_of(const Findings& found, const Node& node) {
  if (found.cluster != ClusterSeen::none) {
    return fmt::format(
        "this node has no data, and waits for its cluster to elect a leader. If most members have lost their data, {}",
        way_to_recover(node));
  }
  if (!found.silent.empty())
    return fmt::format("this node has no data, and waits for {} to say whether a cluster exists",
                       nodes_text(found.silent));
  if (!found.obstacles.empty()) return "this node has no data, and waits because a cluster may exist";
  if (found.undecided.empty()) return "the cluster is being founded";
  return fmt::format("this node has no data, and waits for {} to agree to a founding", nodes_text(found.undecided));
}

// Nobody can call a server whose port the system chooses.
Duration time_to_listen(Node& node, const std::string& own_address) {
  const auto own = net::Address::parse(own_address);
  return own && own->port == 0 ? Duration() : listening_time_of(node);
}

// Many servers take turns to begin their rounds. If all asked again for each server that comes up, a founding would
// take n^3 calls, and a port would get more of them at once than HttpServer::max_connections.
Duration time_until_turn(const MemberAddresses& members, NodeId id, Instant now) {
  if (members.size() <= few_addresses) return {};
  const Duration cycle = static_cast<int>(members.size() - few_addresses) * cycle_for_each_further_address;
  const Duration turn = cycle * std::distance(members.begin(), members.find(id.value())) / std::ssize(members);
  return (turn + cycle - (now.time_since_epoch() % cycle)) % cycle;
}

bool is_known_to(net::Resolver& resolver, const std::string& address) {
  const auto parsed = net::Address::parse(address);
  if (!parsed) return false;
  const auto found = resolver.find(*parsed);
  return found && found->has_value();
}

}  // namespace

// Only an admin port can add a server again, so a node without any needs no verdict.
ClusterSeeker::ClusterSeeker(Parts parts, StartPorts ports, const ReplicaOptions& options, bool has_verdict)
    : parts_(parts),
      ports_(std::move(ports)),
      members_(options.members),
      start_(options.start),
      listening_time_(listening_time_of(node_)),
      newcomer_(NodeInternals::newcomer_of(node_)),
      wants_verdict_(!has_verdict && !newcomer_.is_apart() && !ports_.admin_ports().empty() &&
                     start_ != Start::new_cluster),
      next_line_(executor_.now() + between_wait_lines) {}

void ClusterSeeker::start() {
  (void)is_known_to(parts_.network.resolver(), own_address_);  // begins the lookup
  confirm_membership();
  if (!newcomer_.is_apart() && node_.status().is_joining) parts_.group.join_through({});
  begin_round();
}

void ClusterSeeker::stop() {
  timer_.cancel();
  survey_.reset();
  confirm_again_.reset();
}

// The round in progress may wait long for a server that has only now come up, so a new round begins.
void ClusterSeeker::heard(const StartQuestion& question, AskedAt where) {
  if (!question.name.empty()) return note_caller(question, where);
  if (question.blank_in == ClusterId()) return;
  if (question.blank_in != node_.raft().genesis()->cluster_id()) other_list_at_ = executor_.now();
  if (!newcomer_.is_apart() || !confirm_again_ || !members_.contains(question.from.value())) return;
  if (std::exchange(last_askers_[question.from], question.directory) == question.directory) return;
  survey_.reset();
  timer_.after(time_until_turn(members_, node_.raft().options().id, executor_.now()), [this] { begin_round(); });
}

void ClusterSeeker::note_caller(const StartQuestion& question, AskedAt where) {
  if (question.name != name_in_calls(node_) || callers_.size() >= 2 * max_members) return;
  callers_.insert(question.from);
  agrees_ = false;
  const auto address = net::Address::parse_typed(question.port);
  const std::pair key(question.from, where);
  if (!address || (ports_of_holders_.size() >= 2 * max_members && !ports_of_holders_.contains(key))) return;
  if (where == AskedAt::peer_port) {
    ports_of_holders_.insert_or_assign(key, ports_.peer_port(question.from, *address));
  } else if (!ports_.admin_ports().empty()) {
    AdminTarget& port = ports_of_holders_[key] = ports_.admin_ports().front();
    port.address.host = address->host;
    port.address.port = std::to_string(address->port);
  }
}

// A node that has been a member since its start stays out when it is removed. Hearing a leader does not prove that,
// because a leader also calls those that it has just removed.
void ClusterSeeker::confirm_membership() {
  if (!wants_verdict_ || !confirm_again_) return;
  if (node_.raft().leader() == nobody)
    return confirm_again_->after(between_own_verdicts, [this] { confirm_membership(); });
  answer_start_question(node_, false, {.from = node_.raft().options().id, .wants_verdict = true},
                        [this, weak = std::weak_ptr(confirm_again_)](const Result<Standing>& own) {
                          if (weak.expired()) return;
                          if (own && own->verdict == MemberVerdict::member) wants_verdict_ = false;
                          confirm_again_->after(between_own_verdicts, [this] { confirm_membership(); });
                        });
}

Asker ClusterSeeker::asker() const {
  const auto callers = ports_of_holders_ | std::views::keys | std::views::keys;
  return {.id = node_.raft().options().id,
          .genesis = *node_.raft().genesis(),
          .members = members_,
          .directory = node_.status().directory,
          .founding = NodeInternals::founding_of(node_),
          .founders = newcomer_.stage() == StartStage::founder ? newcomer_.founders() : Founders(),
          .callers = {callers.begin(), callers.end()}};
}

void ClusterSeeker::begin_round() {
  const NodeStatus status = node_.status();
  const bool has_arrived = newcomer_.stage() == StartStage::member && !status.is_joining && !wants_verdict_;
  if (has_arrived || status.state != NodeState::running) return summary_.clear(), reason_.clear();
  round_began_ = executor_.now();
  std::vector<AdminTarget> ports = wants_verdict_ ? ports_.admin_ports() : ports_.all();
  for (const auto& [caller, port] : ports_of_holders_)
    ports.push_back(port);
  StartQuestion question{node_.raft().options().id, status.directory, wants_verdict_};
  if (newcomer_.is_apart()) question.blank_in = node_.raft().genesis()->cluster_id();
  survey_.emplace(parts_.network, std::move(ports), question, listening_time_, [this] { on_answer(); });
}

// A round may take long. A node that is about to follow some founders must not agree to others meanwhile.
void ClusterSeeker::on_answer() {
  if (survey_->has_ended()) return timer_.after({}, [this] { end_round(); });
  agrees_ = agrees_ && std::ranges::none_of(survey_->answers(), [](const PortAnswer& each) {
              return each.standing && each.standing->stage != StartStage::blank;
            });
}

void ClusterSeeker::end_round() {
  const std::vector<PortAnswer> answers = survey_->answers();
  survey_.reset();
  const Asker self = asker();
  Findings found = weigh_answers(answers, self);
  follow_holders(answers, self);
  add_own_obstacles(found);
  if (found.verdict == MemberVerdict::member || newcomer_.is_apart()) wants_verdict_ = false;
  const bool is_removed = wants_verdict_ && found.witness != nullptr &&
                          proves_removal(*found.witness, self.id, node_.raft().configurations());
  const bool is_held = found.newest != nullptr && is_held_out(*found.newest, self.id);
  const Result<void> may_join = check_may_join(found);
  const StartStep step = plan_step({.stage = newcomer_.stage(),
                                    .cluster = found.cluster,
                                    .agreement = follow_agreement(found),
                                    .is_lowest = self.genesis.configuration.members.front().id == self.id,
                                    .is_expected = !found.offered.empty(),
                                    .has_lost_founders = found.has_lost_founders,
                                    .is_removed = is_removed,
                                    .is_held_out = is_held,
                                    .may_join = may_join.has_value()});
  timer_.after(pause_after(step, found, answers.size()), [this] { begin_round(); });
  hasten_first_election(answers);
  take(step, found);
  if (is_held) return explain_refusal(why_held_out(self.id));
  if (step == StartStep::wait && !may_join) return explain_refusal(may_join.error().message);
  const std::string denial = parts_.group.join_denial();
  if (step == StartStep::join && !denial.empty()) explain_refusal(denial);
}

// No error unless a cluster is there to be joined.
Result<void> ClusterSeeker::check_may_join(const Findings& found) const {
  if (found.cluster < ClusterSeen::with_other_genesis || !newcomer_.is_apart()) return {};
  if (start_ == Start::new_cluster) {
    return fail(ErrorCode::denied,
                "this node has no data, but its cluster exists: mount its disk, or let it join by starting it without "
                "`Start::new_cluster`");
  }
  if (!ports_.admin_ports().empty()) return {};
  const Configuration& members = found.newest != nullptr ? *found.newest : found.witness->cluster.members;
  return check_own_place(members, node_.raft().options().id, own_address_);
}

// Everybody waits for the lowest member to found the cluster, and the calls of one server cost little.
Duration ClusterSeeker::pause_after(StartStep step, const Findings& found, std::size_t addresses) const {
  const Raft& raft = node_.raft();
  if (found.obstacles.empty() && raft.genesis()->configuration.members.front().id == raft.options().id)
    addresses = std::min(addresses, few_addresses);
  const Duration usual = between_rounds + (static_cast<int>(addresses) * pause_for_each_address);
  if (!found.obstacles.empty()) return usual;
  if (step == StartStep::found || step == StartStep::follow_founders) return between_own_verdicts;
  return usual / haste_before_founding;
}

// The founders need not wait for an election timeout, because they know that there is no leader.
void ClusterSeeker::hasten_first_election(const std::vector<PortAnswer>& answers) {
  const Raft& raft = node_.raft();
  const auto is_blank = [](const PortAnswer& each) { return each.standing && each.standing->agrees; };
  if (newcomer_.stage() == StartStage::founder && raft.term() <= Term(1) && std::ranges::none_of(answers, is_blank) &&
      raft.genesis()->configuration.members.front().id == raft.options().id)
    node_.expire(Timer::election);
}

void ClusterSeeker::follow_holders(const std::vector<PortAnswer>& answers, const Asker& self) {
  const auto note = [this](NodeId id, bool has_data) {
    if (!has_data) holders_.erase(id);
    if (has_data && holders_.size() < 2 * max_members) holders_.insert(id);
  };
  for (const PortAnswer& answer : answers) {
    if (!answer.standing || !is_related(*answer.standing, self)) continue;
    const bool has_data = answer.standing->stage == StartStage::member;
    if (answer.standing->id != nobody) note(answer.standing->id, has_data);
    if (!has_data) continue;
    for (const Member& member : answer.standing->cluster.members.members)
      note(member.id, true);
  }
  for (const auto& [id, has_data] : newcomer_.take_callers()) {
    note(id, has_data);
    const auto address = net::Address::parse(parts_.hub.address_claimed_by(id));
    if (address) ports_of_holders_.insert_or_assign({id, AskedAt::peer_port}, ports_.peer_port(id, *address));
  }
  for (const NodeId id : std::exchange(callers_, {}))
    note(id, true);
  holders_.erase(self.id);
  std::erase_if(ports_of_holders_, [this](const auto& each) { return !holders_.contains(each.first.first); });
}

void ClusterSeeker::add_own_obstacles(Findings& found) const {
  if (!holders_.empty() && found.cluster == ClusterSeen::none) {
    found.obstacles.push_back(
        fmt::format("{} may have data: if most members have lost theirs, {}; if all have, restart this node",
                    nodes_text(holders_), way_to_recover(node_)));
  }
  // Blank servers connect to their peers too, and a refused connection does not show whether its node has data.
  const auto is_recent = [this](std::optional<Instant> at) {
    return at && executor_.now() < *at + 2 * listening_time_;
  };
  if (is_recent(other_genesis_at_) && !is_recent(other_list_at_))
    found.obstacles.emplace_back("a peer has other first members");
  if (start_ == Start::existing) found.obstacles.emplace_back("with `Start::existing`, this node founds no cluster");
  const bool is_first = node_.raft().genesis()->configuration.find(node_.raft().options().id) != nullptr;
  if (is_first && !is_known_to(parts_.network.resolver(), own_address_))
    found.obstacles.emplace_back("the name in its own address does not resolve, so no member could reach it");
  if (newcomer_.has_old_state())
    found.obstacles.emplace_back("the state machine has data: to found a new cluster, move its files aside");
}

Agreement ClusterSeeker::follow_agreement(const Findings& found) {
  agrees_ = found.obstacles.empty() && newcomer_.stage() == StartStage::blank;
  const bool is_unanimous = agrees_ && found.undecided.empty();
  if (!is_unanimous || agreed_ != found.present) agreed_at_ = executor_.now();
  agreed_ = is_unanimous ? found.present : Founders();
  if (!found.obstacles.empty()) return Agreement::none;
  const bool has_listened = is_unanimous && round_began_ >= agreed_at_ + time_to_listen(node_, own_address_);
  return has_listened ? Agreement::lasting : Agreement::no_data;
}

void ClusterSeeker::take(StartStep step, const Findings& found) {
  summary_.clear();
  reason_.clear();
  switch (step) {
    case StartStep::wait:
      if (newcomer_.stage() != StartStage::member) return explain_wait(found);
      if (node_.status().is_joining) parts_.group.join_through(found.ports_to_join);
      return;
    case StartStep::found:
    case StartStep::follow_founders:
      newcomer_.found(step == StartStep::found ? found.present : found.offered);
      return parts_.log.write(LogSubject::membership, LogLevel::info,
                              "all first members have had no data: founding the cluster with them");
    case StartStep::join: newcomer_.join(); return parts_.group.join_through(found.ports_to_join);
    case StartStep::withdraw: parts_.group.stop_joining(); return newcomer_.withdraw();
    case StartStep::start_again: return start_again(found);
  }
}

// The next start uses this answer, because the ports may never answer within its short time.
void ClusterSeeker::start_again(const Findings& found) {
  const std::string answer = found.witness->json();
  if (const auto kept = parts_.disk.replace_now(answer_file, as_bytes(answer)); !kept)
    return node_.give_up_joining({ErrorCode::storage_failed, kept.error().message});
  node_.give_up_joining(
      {ErrorCode::conflict,
       fmt::format("this node must start again to join, with the same options: it has learned only now that {}",
                   found.cluster == ClusterSeen::with_other_genesis ? "its cluster began with other members"
                                                                    : "it was removed from the cluster")});
}

void ClusterSeeker::explain_refusal(std::string why) {
  reason_ = summary_ = std::move(why);
  if (std::exchange(logged_, reason_) != reason_) parts_.log.write(LogSubject::membership, LogLevel::warn, reason_);
}

// Servers that start together wait for a moment, which is no reason for a warning.
void ClusterSeeker::explain_wait(const Findings& found) {
  const bool is_founding = newcomer_.stage() == StartStage::founder && !found.has_lost_founders;
  if (is_founding || found.cluster >= ClusterSeen::with_other_genesis) return;
  reason_ = summary_ = summary_of(found, node_);
  for (const std::string& obstacle : found.obstacles) {
    if (reason_.size() < enough_reason_bytes) reason_ += "; " + obstacle;
  }
  if (reason_ == logged_ || executor_.now() < next_line_) return;
  logged_ = reason_;
  next_line_ = executor_.now() + between_wait_lines;
  parts_.log.write(LogSubject::membership, found.obstacles.empty() ? LogLevel::info : LogLevel::warn, reason_);
}

}  // namespace keel
