#include "sim/operator/ledger.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "keel/port/session_machine.hpp"
#include "sim/watched.hpp"

namespace keel::sim {
namespace {

Reply without_padding(const Reply& reply) { return reply.substr(0, reply.find(reply_padding)); }

Result<Reply> users_reply(const Command& command, std::string_view reply) {
  if (command.envelope.session == 0) return without_padding(Reply(reply));
  return session_reply(Reply(reply)).transform(without_padding);
}

}  // namespace

Ledger Ledger::continued_from(Index index, Raised raised) const {
  Ledger next(journal_);
  next.lines_.insert(lines_.begin(), lines_.upper_bound(index));
  next.answered_ = next.command_up_to(index);
  if (!lines_.empty() && raised != Raised::nothing) next.given_out_.term = lines_.rbegin()->second.term;
  if (!lines_.empty() && raised == Raised::terms_and_indexes) next.given_out_.index = lines_.rbegin()->first;
  return next;
}

void Ledger::stay_above(const Ledger& other) {
  if (other.lines_.empty()) return;
  const auto& [index, line] = *other.lines_.rbegin();
  given_out_ = {std::max(given_out_.term, line.term), std::max(given_out_.index, index)};
}

bool Ledger::has_same_command(const Ledger& other, Index index) const {
  const auto own = lines_.find(index);
  const Line& theirs = other.lines_.at(index);
  return own != lines_.end() && own->second.term == theirs.term && own->second.number == theirs.number;
}

void Ledger::applied(std::string_view who, Index after, const Command& command, std::string_view reply) {
  const Result<Reply> given = users_reply(command, reply);
  Line line{command.term, mark_of(command.bytes), command.envelope.session, command.envelope.sequence,
            given ? std::optional(*given) : std::nullopt};
  line.is_executed = command.is_timer();
  line.has_reply = given || given.error().code != ErrorCode::reply_lost;
  if (!line.has_reply) journal_.count("sessions: replies that are no longer kept");
  const auto next = lines_.upper_bound(after);
  if (next == lines_.end()) return add(command.index, std::move(line));
  auto& [index, known] = *next;
  if (line.has_reply && !std::exchange(known.has_reply, true)) known.reply = line.reply;
  if (index != command.index || known.term != line.term || known.number != line.number) {
    journal_.violate(
        "state machine safety",
        fmt::format("after entry {}, {} applies command #{} at {} of term {}; others applied #{} at {} of term {}",
                    after.value(), who, line.number, command.index.value(), line.term.value(), known.number,
                    index.value(), known.term.value()));
  } else if (line.has_reply && known.reply != line.reply) {
    journal_.violate(
        "state machine safety",
        fmt::format("different replies to command #{} at {}: {} replies '{}', others replied '{}'. A state "
                    "machine's replies must depend only on the commands before them",
                    line.number, index.value(), who, line.reply.value_or("refused"), known.reply.value_or("refused")));
  }
}

void Ledger::applied_without_reply(const Command& command, bool is_executed) {
  if (lines_.lower_bound(command.index) != lines_.end()) return;
  Line line{command.term, mark_of(command.bytes), command.envelope.session, command.envelope.sequence, {}};
  line.is_executed = is_executed;
  line.has_reply = false;
  add(command.index, std::move(line));
}

void Ledger::add(Index index, Line line) {
  Line& added = lines_.emplace(index, std::move(line)).first->second;
  if (added.number == 0 || !(added.has_reply ? added.reply.has_value() : added.is_executed)) return;
  if (refused_.contains(added.number))
    journal_.violate("outcomes",
                     fmt::format("command #{} was refused, but is applied at {}", added.number, index.value()));
  const auto [first, is_first] = effective_.emplace(added.number, index);
  added.is_executed = is_first;
  if (is_first) return check_order(added.number, index);
  journal_.count("sessions: repetitions in the log");
  const Line& earlier = lines_.at(first->second);
  if (added.session != 0 && added.session == earlier.session && added.sequence >> 16 == earlier.sequence >> 16 &&
      added.has_reply && (!earlier.has_reply || added.reply == earlier.reply))
    return;
  journal_.violate("exactly once", fmt::format("command #{} is applied at {} and again at {}", added.number,
                                               first->second.value(), index.value()));
}

void Ledger::check_order(std::uint64_t number, Index index) {
  const auto turn = turns_.find(number);
  if (turn == turns_.end()) return;
  const std::uint64_t before = std::exchange(last_executed_[turn->second.session], number);
  if (before == 0 || turns_.at(before).place < turn->second.place) return;
  journal_.violate("order", fmt::format("command #{} is applied at {}, after #{}, which its caller has submitted later",
                                        number, index.value(), before));
}

void Ledger::reached(std::string_view who, Index index, StateDigest digest) {
  const auto line = lines_.find(command_up_to(index));
  if (line == lines_.end()) return;
  const StateDigest known = std::exchange(line->second.state, digest).value_or(digest);
  if (known.method == digest.method && known.value != digest.value) {
    journal_.violate("equal states",
                     fmt::format("the state machine of {} has another digest at {} than others after the same "
                                 "commands: a command is not deterministic, or a snapshot lacks part of the state",
                                 who, index.value()));
  }
}

void Ledger::followed(Index from, Index next, const FollowedBatch& batch) {
  std::string executed;
  for (auto line = lines_.lower_bound(from); line != lines_.end() && line->first < next; ++line) {
    if (line->second.is_executed) executed += fmt::format(" #{} at {}", line->second.number, line->first.value());
  }
  std::string got;
  for (const FollowedCommand& command : batch)
    got += fmt::format(" #{} at {}", mark_of(command.bytes), command.index.value());
  if (got == executed && from <= next) return;
  journal_.violate("following",
                   fmt::format("from entry {} on and before {}, a consumer gets [{} ], but [{} ] were executed",
                               from.value(), next.value(), got, executed));
}

void Ledger::leads(std::string_view who, Term term) {
  const auto [leader, is_first] = leaders_.emplace(term, who);
  if (!is_first)
    journal_.violate("election safety", fmt::format("{} and {} lead in term {}", leader->second, who, term.value()));
}

void Ledger::acknowledged(std::uint64_t number, const Applied& applied) {
  const LogPosition& at = applied.position;
  const auto line = lines_.find(at.index);
  if (line == lines_.end() || line->second.number != number || line->second.term != at.term ||
      line->second.reply != without_padding(applied.reply)) {
    journal_.violate("durability", fmt::format("command #{} was acknowledged at {} with '{}', but is not applied so",
                                               number, at.index.value(), applied.reply));
  }
  if (at.index <= given_out_.index || at.term <= given_out_.term) {
    journal_.violate("fencing",
                     fmt::format("command #{} has index {} and term {}, but the old cluster reached {} and {}", number,
                                 at.index.value(), at.term.value(), given_out_.index.value(), given_out_.term.value()));
  }
  answered_ = std::max(answered_, at.index);
}

void Ledger::told(std::uint64_t number, const Result<Applied>& result) {
  if (result) return acknowledged(number, *result);
  const Error& why = result.error();
  if (outcome_of(why.code) == Outcome::unknown) return;
  refused_.insert(number);
  if (effective_.contains(number))
    journal_.violate("outcomes", fmt::format("command #{} is applied, but was refused: {}", number, why.message));
}

void Ledger::read(Index index, Index earlier) {
  if (index < earlier) {
    journal_.violate("linearizability", fmt::format("a read saw entry {}, but entry {} was answered before it began",
                                                    index.value(), earlier.value()));
  }
  answered_ = std::max(answered_, command_up_to(index));
}

Index Ledger::command_up_to(Index index) const {
  const auto after = lines_.upper_bound(index);
  return after == lines_.begin() ? Index() : std::prev(after)->first;
}

void UnansweredBatch::begin(std::span<const Command> commands) {
  commands_.clear();
  for (const Command& each : commands) {
    const Command bare{.index = each.index,
                       .term = each.term,
                       .kind = each.kind,
                       .bytes = {},
                       .envelope = each.envelope,
                       .context = {}};
    commands_.push_back({bare, std::string(each.text().substr(0, command_mark_size))});
  }
}

void UnansweredBatch::executed(Index index) {
  const auto found =
      std::ranges::lower_bound(commands_, index, {}, [](const Kept& kept) { return kept.command.index; });
  if (found != commands_.end()) found->is_executed = true;
}

bool UnansweredBatch::report(Index applied, Ledger& ledger) {
  std::vector<Kept> committed = std::exchange(commands_, {});
  std::erase_if(committed, [applied](const Kept& kept) {
    const bool has_not_fired = kept.command.is_timer() && !kept.is_executed;
    return kept.command.index > applied || has_not_fired;
  });
  for (Kept& kept : committed) {
    kept.command.bytes = as_bytes(kept.mark);
    ledger.applied_without_reply(kept.command, kept.is_executed);
  }
  return !committed.empty();
}

}  // namespace keel::sim
