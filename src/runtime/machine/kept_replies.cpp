#include "runtime/machine/kept_replies.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/base/text.hpp"

namespace keel {
namespace {

constexpr std::uint64_t kept_reply_overhead = 64;  // memory for each reply, besides its bytes
// A run stays stored until its last reply is forgotten, so each session may take this much space beyond the limit.
constexpr std::size_t max_reply_run_bytes = 16u << 10;
constexpr char reply_run_suffix = '+';

void put_reply(ByteWriter& out, std::uint64_t number, const Reply& reply) {
  out.put(number);
  out.put(static_cast<std::uint32_t>(reply.size()));
  out.bytes(as_bytes(reply));
}

// Every kept reply ends with its verdict, so none is empty.
std::pair<std::uint64_t, std::string_view> take_reply(ByteReader& in) {
  const auto number = in.take<std::uint64_t>();
  const std::string_view reply = as_text(in.bytes(in.take<std::uint32_t>()));
  in.require(!reply.empty());
  return {number, reply};
}

}  // namespace

std::optional<SessionValueName> SessionValueName::parse(std::string_view text) {
  const bool is_run = text.ends_with(reply_run_suffix);
  if (is_run) text.remove_suffix(1);
  const std::size_t dot = text.find('.');
  if (dot == std::string_view::npos) return std::nullopt;
  const auto session = parse_exactly<std::uint64_t>(text.substr(0, dot), 16);
  const auto number = parse_exactly<std::uint64_t>(text.substr(dot + 1), 16);
  if (!session || !number) return std::nullopt;
  return SessionValueName{*session, *number, is_run};
}

std::string SessionValueName::text() const {
  std::string name = fmt::format("{:x}.{:x}", session, number);
  if (is_run) name += reply_run_suffix;
  return name;
}

const Reply* KeptReplies::find(std::uint64_t number) const {
  const auto found = std::ranges::lower_bound(kept_, number, {}, &Kept::number);
  return found != kept_.end() && found->number == number ? &found->reply : nullptr;
}

void KeptReplies::add(std::uint64_t number, Reply reply) {
  insert(number, std::move(reply));
  first_unstored_ = std::min(first_unstored_, number);
}

KeptReplies::Kept& KeptReplies::insert(std::uint64_t number, Reply reply) {
  bytes_ += reply.size() + kept_reply_overhead;
  if (kept_.empty() || kept_.back().number < number) return kept_.emplace_back(number, std::move(reply));
  return *kept_.emplace(std::ranges::lower_bound(kept_, number, {}, &Kept::number), number, std::move(reply));
}

void KeptReplies::forget_before(std::uint64_t number) {
  while (!kept_.empty() && kept_.front().number < number)
    forget_first();
}

void KeptReplies::shrink_to(std::uint64_t bytes) {
  while (bytes_ > bytes)
    forget_first();
}

void KeptReplies::forget_first() {
  bytes_ -= kept_.front().reply.size() + kept_reply_overhead;
  kept_.pop_front();
}

void KeptReplies::save(ByteWriter& out) const {
  out.put(std::uint64_t{kept_.size()});
  for (const Kept& each : kept_)
    put_reply(out, each.number, each.reply);
}

void KeptReplies::load(ByteReader& in, const std::function<bool(std::uint64_t)>& is_valid) {
  for (auto left = in.take<std::uint64_t>(); left > 0 && in.ok(); --left) {
    const auto [number, reply] = take_reply(in);
    in.require(in.ok() && (kept_.empty() || kept_.back().number < number) && is_valid(number));
    if (in.ok()) add(number, Reply(reply));
  }
}

void KeptReplies::take_changes(std::uint64_t session, bool in_runs, DurableMachine::Values& values) {
  const auto needed = kept_.empty() ? stored_.end() : stored_.lower_bound(kept_.front().number);
  for (auto each = stored_.begin(); each != needed; each = stored_.erase(each))
    values.emplace_back(SessionValueName{session, each->first, each->second}.text(), "");
  auto next = std::ranges::lower_bound(kept_, std::exchange(first_unstored_, UINT64_MAX), {}, &Kept::number);
  while (next != kept_.end())
    next = next->is_stored ? std::next(next) : store_from(next, session, in_runs, values);
}

// Makes one value: the reply as it is, or a run of replies as in a snapshot. Returns the place after them.
KeptReplies::Place KeptReplies::store_from(Place first, std::uint64_t session, bool in_runs,
                                           DurableMachine::Values& values) {
  auto end = std::next(first);
  for (std::size_t bytes = first->reply.size(); in_runs && end != kept_.end() && !end->is_stored; ++end) {
    bytes += end->reply.size() + kept_reply_overhead;
    if (bytes > max_reply_run_bytes) break;
  }
  const SessionValueName name{session, std::prev(end)->number, end != std::next(first)};
  std::vector<std::byte> run;
  ByteWriter out(run);
  for (auto each = first; each != end; ++each) {
    each->is_stored = true;
    if (name.is_run) put_reply(out, each->number, each->reply);
  }
  values.emplace_back(name.text(), name.is_run ? as_text(run) : std::string_view(first->reply));
  stored_.emplace_hint(stored_.end(), name.number, name.is_run);
  return end;
}

bool KeptReplies::load_value(const SessionValueName& name, std::string_view value,
                             const std::function<bool(std::uint64_t)>& is_valid) {
  const auto load_reply = [&](std::uint64_t number, std::string_view reply) {
    if (reply.empty() || find(number) != nullptr || !is_valid(number)) return false;
    insert(number, Reply(reply)).is_stored = true;
    return true;
  };
  stored_.emplace(name.number, name.is_run);
  if (!name.is_run) return load_reply(name.number, value);
  ByteReader in(as_bytes(value));
  while (in.ok() && in.left() > 0) {
    const auto [number, reply] = take_reply(in);
    in.require(load_reply(number, reply));
  }
  return in.ok();
}

}  // namespace keel
