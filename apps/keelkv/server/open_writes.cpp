#include "keelkv/server/open_writes.hpp"

#include <algorithm>
#include <utility>

#include "keelkv/data/release.hpp"
#include "keelkv/server/outcome.hpp"

namespace keelkv {

// Places wrap around, so they are compared by their distance from the first.
std::size_t OpenWrites::position_of(Place place) const {
  const Place first = writes_.front().place;
  if (place == first) return 0;
  const auto distance = [first](const Write& write) { return write.place - first; };
  return std::ranges::lower_bound(writes_, place - first, {}, distance) - writes_.begin();
}

void OpenWrites::add(Place place, std::string_view entry, Admission admission, Term term, std::size_t most_copied) {
  const std::size_t unused = writes_.empty() ? copies_.size() : writes_.front().offset - dropped_;
  if (copies_.size() - unused + entry.size() > most_copied) entry = {};
  if (2 * unused > copies_.size()) {
    copies_.erase(0, unused);
    dropped_ += unused;
  }
  writes_.push_back({place, false, false, admission, dropped_ + copies_.size(), entry.size(), nullptr});
  copies_.append(entry);
  term_ = term;
}

OpenWrites::Admission OpenWrites::remove(Place place, bool may_have_effect) {
  const std::size_t position = position_of(place);
  for (std::size_t before = position; may_have_effect && before > 0; --before) {
    if (std::exchange(writes_[before - 1].is_overtaken, true)) break;
  }
  const Admission admission = writes_[position].admission;
  if (position == 0) {
    writes_.pop_front();
  } else {
    writes_.erase(writes_.begin() + static_cast<std::ptrdiff_t>(position));
  }
  if (writes_.empty() && copies_.capacity() > usual_copies) release(copies_);
  return admission;
}

bool OpenWrites::may_repeat(Place place, ErrorCode code, Instant now, std::uint64_t list_version) const {
  const Write& write = writes_[position_of(place)];
  if (!is_caused_by_election(code) || write.size == 0 || write.is_overtaken) return false;
  return now < write.admission.deadline && list_version == write.admission.list_version;
}

std::string_view OpenWrites::entry(Place place) const {
  const Write& write = writes_[position_of(place)];
  return std::string_view(copies_).substr(write.offset - dropped_, write.size);
}

std::vector<std::string_view> OpenWrites::entries_due_by(Instant latest) const {
  std::vector<std::string_view> entries;
  for (const Write& write : writes_) {
    if (write.size > 0 && write.admission.deadline <= latest) entries.push_back(entry(write.place));
  }
  return entries;
}

void OpenWrites::set_aside(Place place, Error error) {
  writes_[position_of(place)].error = std::make_unique<Error>(std::move(error));
  ++set_aside_;
}

std::vector<OpenWrites::Void> OpenWrites::take_up(Term term) {
  std::vector<Void> all;
  all.reserve(writes_.size());
  for (Write& write : writes_) {
    write.is_repeated = true;
    all.push_back({write.place, std::move(*std::exchange(write.error, nullptr))});
  }
  set_aside_ = 0;
  term_ = term;
  return all;
}

}  // namespace keelkv
