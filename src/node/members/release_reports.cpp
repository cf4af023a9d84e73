// A report and its answer are both ResultReport::Kind::age.
//
//            index                                     method  digest                    hashes
//   report   at least the number of the hashes         0       the release               bits, trusted_until (2)
//   answer   that of the report                        1       where the leader started  bits, those of the report
#include "node/members/release_reports.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>

namespace keel {
namespace {

// A leader whose state machine records no results never answers. A follower whose state is not current asks without end,
// because it cannot reload that state without an answer.
constexpr int most_repeats_of_report = 20;

constexpr std::uint32_t is_answer = 1;
constexpr std::size_t hashes_in_report = 3;
constexpr std::size_t hashes_in_answer = 2;
constexpr unsigned state_rank_bits = 4;
constexpr std::array report_flags = {&MemberRelease::serves, &MemberRelease::is_held, &MemberRelease::is_accepted};
constexpr std::array answer_flags = {&LeaderRelease::is_trusted,      &LeaderRelease::decides,
                                     &LeaderRelease::has_snapshots,   &LeaderRelease::hands_over,
                                     &LeaderRelease::awaits_operator, &LeaderRelease::accepts};

std::uint32_t pack_flags(const auto& object, const auto& flags) {
  std::uint32_t bits = 0;
  for (std::size_t place = 0; place < flags.size(); ++place)
    bits |= (object.*flags.at(place) ? 1u : 0u) << place;
  return bits;
}

void unpack_flags(std::uint32_t bits, auto& object, const auto& flags) {
  for (std::size_t place = 0; place < flags.size(); ++place)
    object.*flags.at(place) = ((bits >> place) & 1u) != 0;
}

std::uint32_t report_bits(const MemberRelease& report) {
  return std::to_underlying(report.rank) | (pack_flags(report, report_flags) << state_rank_bits);
}

ResultReport as_age(const MemberRelease& report) {
  const std::uint64_t until = report.trusted_until.value();
  return {.kind = ResultReport::Kind::age,
          .index = Index(hashes_in_report),
          .digest = report.name,
          .hashes = {report_bits(report), static_cast<std::uint32_t>(until >> 32), static_cast<std::uint32_t>(until)}};
}

MemberRelease release_in(const ResultReport& age) {
  const auto rank = static_cast<StateRank>(age.hashes[0] & ((1u << state_rank_bits) - 1));
  MemberRelease report{.name = age.digest,
                       .rank = rank > StateRank::current ? StateRank::unfit : rank,
                       .trusted_until = Index((std::uint64_t{age.hashes[1]} << 32) | age.hashes[2])};
  unpack_flags(age.hashes[0] >> state_rank_bits, report, report_flags);
  return report;
}

}  // namespace

void ReleaseReports::report(const std::optional<MemberRelease>& own) {
  const Instant now = node.now();
  if (std::exchange(term_, raft.term()) != raft.term()) {
    told_.reset();
    answer_.reset();
  }
  if (!own) return due_.reset();
  if (told_ != own) {
    told_ = own;
    is_answered_ = false;
    repeats_left_ = most_repeats_of_report;
    due_ = now;
  }
  const bool is_current = own->rank == StateRank::current;
  if (repeats_left_ == 0 && is_current && (!answer_ || answer_->decides)) return due_.reset();
  if (now < due_.value_or(now)) return;
  due_ = now + raft.options().heartbeat_interval;
  messenger.send(raft.leader(), message_of(as_age(*own)));
  if (!answer_ && !is_current && repeats_left_ < most_repeats_of_report)
    messenger.send(raft.leader(), message_of({.kind = ResultReport::Kind::ask_results}));  // for `records_nothing`
  repeats_left_ = std::max(repeats_left_ - 1, 0);
}

bool ReleaseReports::leader_stays() const {
  if (term_ != raft.term() || !told_ || !told_->serves) return false;
  if (!answer_) return repeats_left_ == 0;
  return is_answered_ && answer_->decides && !answer_->hands_over;
}

std::optional<MemberRelease> ReleaseReports::receive(NodeId from, const ResultReport& age) {
  node.steady().end();
  if (age.hashes.size() < (age.method == is_answer ? hashes_in_answer : hashes_in_report)) {
    if (!std::exchange(has_warned_of_old_peer_, true)) {
      node.record(OptionsWarning{
          fmt::format("node {} runs Keel 0.5, with which this node cannot compare releases: run 0.6 on all nodes first",
                      from.value())});
    }
    return std::nullopt;
  }
  if (age.method == is_answer && from == raft.leader()) take_answer(age);
  if (age.method == is_answer || raft.role() != RoleName::leader || !raft.cluster().is_member(from))
    return std::nullopt;
  return release_in(age);
}

void ReleaseReports::answer(NodeId peer, const ResultReport& age, const LeaderRelease& own) {
  ResultReport answer{ResultReport::Kind::age, age.index, is_answer, node.last_index_at_start().value()};
  answer.hashes = {pack_flags(own, answer_flags), age.hashes.front()};
  if (answer.hashes.size() <= answer.index.value()) messenger.send(peer, message_of(answer));
}

void ReleaseReports::take_answer(const ResultReport& age) {
  if (term_ != raft.term() || !told_) return;
  unpack_flags(age.hashes[0], answer_.emplace(), answer_flags);
  is_answered_ = age.hashes[1] == report_bits(*told_);
  repeats_left_ = is_answered_ ? 0 : std::max(repeats_left_, 1);
}

}  // namespace keel
