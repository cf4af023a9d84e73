// Keeps the cluster's timeouts long enough for its network and disks. A leader refuses settings that its measurements
// rule out. Conditions change, and earlier versions accepted anything, so there is also a way back without a leader:
// Fallback.
#include <algorithm>
#include <string>
#include <utility>

#include "keel/raft/fallback.hpp"
#include "keel/raft/raft.hpp"

namespace keel {
namespace {

// A healthy process is not scheduled for this long now and then, however fast its network and disk usually are.
constexpr Duration scheduling_delay = std::chrono::milliseconds(10);
constexpr Duration shortest_heartbeat_interval = std::chrono::milliseconds(1);

// The estimate falls at once and rises slowly, so that one slow answer, or the creation of a file, rules nothing out.
void add_sample(Duration& usual, Duration sample) {
  usual = usual == Duration() || sample < usual ? sample : usual + (sample - usual) / 8;
}

std::string milliseconds_text(Duration time) {
  const auto tenths = std::chrono::ceil<std::chrono::duration<std::int64_t, std::ratio<1, 10'000>>>(time).count();
  return std::to_string(tenths / 10) + (tenths % 10 == 0 ? "" : "." + std::to_string(tenths % 10)) + " ms";
}

}  // namespace

// A regular heartbeat was just sent.
void Raft::time_round_trips(Leader& leader) const {
  for (Progress& peer : leader.peers) {
    RoundTrip& trip = peer.round_trip;
    if (trip.round != 0 && now_ < trip.sent + options_.election_timeout) continue;
    trip.round = leader.round;
    trip.sent = now_;
  }
}

// Until a heartbeat has been timed, the answer to the leader's first append stands in for it.
void Raft::measure_round_trip(Progress& peer, const Message& reply) const {
  RoundTrip& trip = peer.round_trip;
  const auto* const heartbeat = std::get_if<HeartbeatReply>(&reply.body);
  if (heartbeat == nullptr) {
    const bool is_first = trip.usual == Duration() && peer.match == Index();
    if (is_first && now_ < peer.last_heard + options_.election_timeout) trip.usual = now_ - peer.last_heard;
  } else if (trip.round != 0 && heartbeat->round >= trip.round) {
    if (heartbeat->round == trip.round) add_sample(trip.usual, now_ - trip.sent);
    trip.round = 0;
  }
}

// The oldest write has just completed.
void Raft::measure_write() {
  if (const auto since = writes_.current_since()) add_sample(write_time_, now_ - *since);
}

// An election takes two round trips and two writes in a row. Only what gets shorter is checked, so that nothing stands
// in the way of a step towards better settings.
Result<void> Raft::check_timeouts(const Leader& leader, const ClusterSettings& settings) const {
  const RaftOptions before = with_settings(own_options_, configurations_.current()->settings);
  const RaftOptions after = with_settings(own_options_, settings);
  // The round trips are negated, because the slowest member of the fastest quorum counts.
  const Duration round_trip = -cluster().quorum_value([&](NodeId id) {
    const auto peer = std::ranges::find(leader.peers, id, &Progress::id);
    if (peer == leader.peers.end()) return Duration();
    return now_ < peer->last_heard + options_.election_timeout ? -peer->round_trip.usual : -options_.election_timeout;
  });
  const auto check = [&](const char* name, Duration RaftOptions::* option, Duration least) -> Result<void> {
    const bool is_shorter = after.*option < before.*option || before.*option == Duration();
    if (after.*option == Duration() || !is_shorter || after.*option >= least) return {};
    return fail(ErrorCode::invalid, std::string(name) + " of " + milliseconds_text(after.*option) +
                                        " is too short: the leader measures " + milliseconds_text(round_trip) +
                                        " for a round trip to a majority and " + milliseconds_text(write_time_) +
                                        " for a write to its disk; use at least " + milliseconds_text(least));
  };
  const Duration write_margin = scheduling_delay + 4 * write_time_;
  for (const auto& good :
       {check("election_timeout", &RaftOptions::election_timeout, write_margin + 3 * round_trip),
        check("write_stall_timeout", &RaftOptions::write_stall_timeout, write_margin),
        check("heartbeat_interval", &RaftOptions::heartbeat_interval, shortest_heartbeat_interval)}) {
    if (!good) return good;
  }
  return {};
}

// Called before the timers that are due take effect.
void Raft::fall_back_if_due() {
  const auto* const leader = std::get_if<Leader>(&role_);
  const auto writing_since = writes_.current_since();
  const bool stalls = !stalled_ && writing_since && options_.write_stall_timeout > Duration() &&
                      now_ >= *writing_since + options_.write_stall_timeout;
  const bool times_out =
      stalls || (leader != nullptr ? lost_quorum(*leader, now_) : now_ >= election_due_ && !is_in_fast_failover());
  if (!times_out || !fallback_.on_timeout(own_options_, now_)) return;
  const std::string shared = "election_timeout " + milliseconds_text(options_.election_timeout) +
                             ", write_stall_timeout " + milliseconds_text(options_.write_stall_timeout);
  take_up_configuration();
  warn("no stable leader with the cluster's settings (" + shared + "): this node falls back to election_timeout " +
       milliseconds_text(options_.election_timeout) + " and write_stall_timeout " +
       milliseconds_text(options_.write_stall_timeout) + ". If the settings are too short, change them");
}

// Applies and reports the configuration in force. Also called when only the fallback begins or ends, because the node
// and its transport derive their own timeouts from the reported configuration.
void Raft::take_up_configuration() {
  has_input_ = true;
  apply_settings();
  std::shared_ptr<const Configuration> in_force = out_.members = configurations_.current();
  if (fallback_.is_on()) {
    Configuration patient = *in_force;
    patient.settings.election_timeout = options_.election_timeout;
    patient.settings.heartbeat_interval = options_.heartbeat_interval;
    patient.settings.write_stall_timeout = options_.write_stall_timeout;
    in_force = std::make_shared<const Configuration>(std::move(patient));
  }
  emit(ConfigurationInForce{configurations_.current_index(), std::move(in_force)});
}

namespace {

constexpr int timeouts_until_fallback = 8;  // an ordinary election takes one or two
// In the node's own election timeouts:
constexpr int pause_that_ends_a_series = 10;
constexpr int fallback_time = 600;
// Apart from this minimum, heartbeats stay as frequent as the settings say: peers that have not fallen back need them.
constexpr Duration shortest_heartbeat_in_fallback = std::chrono::milliseconds(3);

RaftOptions with_longer_timeouts(RaftOptions shared, const RaftOptions& own) {
  shared.election_timeout = std::max(shared.election_timeout, own.election_timeout);
  shared.heartbeat_interval =
      std::max(shared.heartbeat_interval, std::min(own.heartbeat_interval, shortest_heartbeat_in_fallback));
  const bool is_off = shared.write_stall_timeout == Duration() || own.write_stall_timeout == Duration();
  shared.write_stall_timeout = is_off ? Duration() : std::max(shared.write_stall_timeout, own.write_stall_timeout);
  return shared;
}

}  // namespace

RaftOptions Fallback::options(const RaftOptions& own, const ClusterSettings& settings) {
  if (settings != settings_) {
    *this = Fallback();
    settings_ = settings;
  }
  const RaftOptions shared = with_settings(own, settings);
  return is_on() ? with_longer_timeouts(shared, own) : shared;
}

// A node that is cut off gets no answers, and longer timeouts would not help it.
bool Fallback::on_timeout(const RaftOptions& own, Instant now) {
  if (is_on()) return false;
  const RaftOptions shared = with_settings(own, settings_);
  const RaftOptions longer = with_longer_timeouts(shared, own);
  if (longer.election_timeout == shared.election_timeout && longer.write_stall_timeout == shared.write_stall_timeout &&
      longer.heartbeat_interval == shared.heartbeat_interval) {
    return false;
  }
  if (std::exchange(is_unanswered_, true)) return false;
  if (now >= last_timeout_ + pause_that_ends_a_series * own.election_timeout) timeouts_ = 0;
  last_timeout_ = now;
  if (++timeouts_ < timeouts_until_fallback) return false;
  timeouts_ = 0;
  until_ = now + fallback_time * own.election_timeout;
  return true;
}

bool Fallback::ends(Instant now) {
  if (!until_ || now < *until_) return false;
  until_.reset();
  return true;
}

}  // namespace keel
