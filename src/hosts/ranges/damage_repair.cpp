#include "hosts/ranges/damage_repair.hpp"

#include <algorithm>

#include "core/base/try.hpp"

namespace keel::multi {
namespace {

// A file that stays may get more damage.
constexpr int runs_between_rereads = 60;
constexpr int runs_between_discards = 10;

// The progress, records and values. The identity and the list of garbage can be written again from memory.
RangeDatabase::Span span_of_records() { return {span_of(RangeTag::progress).begin, span_of(RangeTag::value).end}; }

}  // namespace

Result<void> DamageRepair::run() {
  const std::vector<Damage> found = table_.database().watch_damage();
  if (found.empty() && files_.empty()) return {};
  std::erase_if(files_, [&](const auto& each) { return std::ranges::count(found, each.first, &Damage::file) == 0; });
  RangeTable::DamagedReplicas replicas;
  for (const Damage& damage : found) {
    if (!files_.contains(damage.file)) files_.emplace(damage.file, File{table_.close_spaces_in(damage.bounds)});
    KEEL_TRY(tend(damage, files_.at(damage.file), replicas));
  }
  table_.set_damaged(std::move(replicas));
  return {};
}

Result<void> DamageRepair::tend(const Damage& damage, File& file, RangeTable::DamagedReplicas& replicas) {
  if (++file.runs % runs_between_rereads == 0) file.has_lost.clear();
  const std::optional<bool> has_lost_records = has_lost(damage, file, span_of_records());
  if (has_lost_records == true) return table_.stop_with(lost_records(damage.message));
  bool is_needed = !has_lost_records.has_value();
  std::vector<Span> kept{span_of_records()};
  for (RangeTable::Cover& cover : table_.covers()) {
    if (cover.space > file.last_space || !cover.span.overlaps(damage.bounds)) continue;
    const std::optional<bool> is_lost = has_lost(damage, file, cover.span);
    if (is_lost == true && cover.group != GroupId()) replicas[cover.group] = {cover.space, damage.message};
    is_needed = is_needed || is_lost != false;
    kept.push_back(std::move(cover.span));
  }
  if (!is_needed) return discard(damage, file, std::move(kept));
  file.release.reset();
  return {};
}

std::optional<bool> DamageRepair::has_lost(const Damage& damage, File& file, const Span& span) const {
  const std::pair key(span.begin, span.end);
  if (const auto known = file.has_lost.find(key); known != file.has_lost.end()) return known->second;
  const Result<void> read = table_.database().check_file(damage.file, span);
  if (!read && read.error().code != ErrorCode::corrupt) return std::nullopt;
  return file.has_lost[key] = !read;
}

// A view that begins during the wait may read all that was covered when the wait began.
Result<void> DamageRepair::discard(const Damage& damage, File& file, std::vector<Span> kept) {
  if (!file.release) file.release = {kept, table_.views()};
  const auto has_ended = [](const RangeTable::View::weak_type& view) { return view.expired(); };
  if (file.runs < file.next_attempt || !std::ranges::all_of(file.release->views, has_ended)) return {};
  if (!table_.database().has_space_to_flush()) return {};
  if (kept != file.release->kept) kept.insert(kept.end(), file.release->kept.begin(), file.release->kept.end());
  KEEL_TRY(table_.write_again(damage.bounds));
  KEEL_TRY(table_.flush(table_.writes()));
  // After a failure the next run finds out what the file has lost by now.
  (void)table_.database().discard_damage(damage.file, kept);
  file = {.last_space = file.last_space, .next_attempt = runs_between_discards};
  return {};
}

}  // namespace keel::multi
