#include "node/storage/log_search.hpp"

#include <algorithm>
#include <utility>
#include <vector>

namespace keel {
namespace {

constexpr std::uint64_t first_piece_entries = 4;
constexpr std::uint64_t piece_growth = 4;
constexpr std::size_t bytes_per_search_read = 1u << 20;

}  // namespace

void LogSearch::begin(Index last) {
  search_ = std::make_shared<Search>(Search{.start = last});
  choose_piece(*search_, last, first_piece_entries);
}

void LogSearch::choose_piece(Search& search, Index last, std::uint64_t count) const {
  const Log& log = node_.raft().log();
  search.next = std::max(log.first(), last - std::min(last.value(), count - 1));
  const bool is_in_reach = last <= log.last().index && search.start - last <= most_entries_;
  search.piece = {search.next, is_in_reach ? last : search.next.previous()};
}

std::optional<LogSearch::Outcome> LogSearch::run() {
  if (search_ == nullptr || search_->is_reading) return std::nullopt;
  if (search_->next > search_->piece.last) return Outcome{std::move(std::exchange(search_, nullptr)->found)};
  search_->is_reading = true;
  log_.read({search_->next, search_->piece.last}, bytes_per_search_read,
            node_.completion([this, search = search_](const Result<std::vector<Entry>>& entries) {
              take(*search, entries);
              node_.wake();
            }));
  return std::nullopt;
}

void LogSearch::take(Search& search, const Result<std::vector<Entry>>& entries) const {
  search.is_reading = false;
  if (!entries || entries->empty()) {
    search.found.reset();
    search.next = search.piece.last.next();
    return;
  }
  for (const Entry& entry : *entries) {
    if (matches_(entry)) search.found = entry;
  }
  search.next = entries->back().index.next();
  if (search.next > search.piece.last && !search.found)
    choose_piece(search, search.piece.first.previous(), piece_growth * (search.next - search.piece.first));
}

}  // namespace keel
