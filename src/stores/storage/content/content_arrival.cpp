// Getting contents from other members. The receiver asks for one piece after the other, at the speed at which they
// arrive. If a member does not answer, or does not have the content, the next one continues where it stopped: equal
// names mean equal bytes.
#include "stores/storage/content/content_arrival.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace keel {

void ContentStore::fetch(std::vector<ContentId> ids, Completion<void> done) {
  on_executor<void>(std::move(done), [this, ids = std::move(ids)](Completion<void> answer) {
    fetch_all(ids, nobody, std::move(answer));
  });
}

void ContentStore::fetch(const Entry& entry, NodeId from, Completion<void> done) {
  fetch_all(references_of(entry), from, std::move(done));
}

void ContentStore::fetch_all(const std::vector<ContentId>& ids, NodeId from, Completion<void> done) {
  struct Together {
    std::size_t left;
    Result<void> result;
    Completion<void> done;
  };
  if (ids.empty()) return done({});
  const auto all = std::make_shared<Together>(ids.size(), Result<void>(), std::move(done));
  for (const ContentId& id : ids) {
    fetch_one(id, from, [all](Result<void> fetched) {
      if (!fetched) all->result = std::move(fetched);
      if (--all->left == 0) all->done(std::move(all->result));
    });
  }
}

void ContentStore::fetch_one(ContentId id, NodeId from, Completion<void> done) {
  if (has(id)) return done({});
  std::unique_ptr<Arrival>& arrival = arrivals_[id];
  if (arrival == nullptr) {
    arrival = std::make_unique<Arrival>(Arrival{.number = ++last_arrival_, .members = host_->sources()});
    // The leader is asked last in any case: it has the most to send.
    const auto likely = std::ranges::find(arrival->members, from);
    if (likely != arrival->members.end() && std::next(likely) != arrival->members.end())
      std::rotate(arrival->members.begin(), likely, std::next(likely));
  } else if (arrival->is_listed) {
    for (const NodeId member : host_->sources()) {
      if (std::ranges::count(arrival->members, member) == 0) arrival->members.push_back(member);
    }
  }
  arrival->waiting.push_back(std::move(done));
  start_arrivals();
}

// Asks only the member that has listed the content. A member that is down would cost several timeouts for each content.
void ContentStore::fetch_listed(ContentId id, NodeId member, Completion<void> done) {
  std::unique_ptr<Arrival>& arrival = arrivals_[id];
  if (arrival == nullptr) {
    arrival = std::make_unique<Arrival>(Arrival{.number = ++last_arrival_, .members = {member}, .is_listed = true});
  } else if (std::ranges::count(arrival->members, member) == 0) {
    arrival->members.push_back(member);
  }
  arrival->waiting.push_back(std::move(done));
  start_arrivals();
}

void ContentStore::start_arrivals() {
  while (true) {
    std::size_t running = 0;
    std::optional<ContentId> next;
    for (const auto& [id, arrival] : arrivals_) {
      if (arrival->runs) ++running;
      if (!arrival->runs && (!next || arrival->number < arrivals_.at(*next)->number)) next = id;
    }
    if (!next || running >= Arrival::most_at_once) return;
    arrivals_.at(*next)->runs = true;
    options_.fetch ? fetch_as_told(*next) : ask_for_piece(*next);
  }
}

void ContentStore::fetch_as_told(ContentId id) {
  options_.fetch(id, [this, id, weak = std::weak_ptr(alive_)](Result<std::vector<std::byte>> bytes) {
    if (weak.expired()) return;
    if (bytes && (bytes->size() > options_.max_content_bytes || ContentId::of(*bytes) != id)) {
      bytes = fail(ErrorCode::corrupt, fmt::format("ContentOptions::fetch returned {} bytes that are not content {}",
                                                   bytes->size(), to_string(id)));
    }
    if (!bytes && arrivals_.contains(id) && arrivals_.at(id)->is_listed) return ask_for_piece(id);
    if (!bytes) return end_arrival(id, std::unexpected(std::move(bytes).error()));
    store(id, Payload::copy_of(*bytes), [this, id](Result<void> stored) { end_arrival(id, std::move(stored)); });
  });
}

void ContentStore::ask_for_piece(ContentId id) {
  const Arrival& arrival = *arrivals_.at(id);
  if (arrival.asked == arrival.members.size()) {
    return end_arrival(id, fail(ErrorCode::not_found, "no member that answers has content " + to_string(id)));
  }
  host_->read_from(arrival.members[arrival.asked], to_string(id), arrival.offset, arrival.piece,
                   [this, id, weak = std::weak_ptr(alive_)](Result<DataPiece> piece) {
                     if (weak.expired() || !arrivals_.contains(id)) return;
                     piece ? take_piece(id, *piece) : ask_another(id, piece.error().code);
                   });
}

void ContentStore::ask_another(ContentId id, ErrorCode why) {
  Arrival& arrival = *arrivals_.at(id);
  if (why == ErrorCode::stopping) return;  // `stopped` completes the waiting calls
  if (why != ErrorCode::timed_out || ++arrival.timeouts == Arrival::patience) {
    ++arrival.asked;
    arrival.timeouts = 0;
  }
  arrival.piece = std::max(arrival.piece / 2, Arrival::least_piece);
  ask_for_piece(id);
}

void ContentStore::take_piece(ContentId id, const DataPiece& piece) {
  Arrival& arrival = *arrivals_.at(id);
  const std::uint64_t offset = arrival.offset;
  const bool fits = piece.size <= options_.max_content_bytes && (offset == 0 || piece.size == arrival.bytes.size()) &&
                    piece.bytes.size() <= piece.size - offset && (piece.size == 0 || !piece.bytes.empty());
  if (!fits) return ask_another(id, ErrorCode::corrupt);
  if (offset == 0) arrival.bytes = Payload::with_size(static_cast<std::size_t>(piece.size));
  std::ranges::copy(piece.bytes.bytes(), arrival.bytes.mutable_bytes().subspan(offset).begin());
  arrival.offset += piece.bytes.size();
  arrival.timeouts = 0;
  arrival.piece = std::min(2 * arrival.piece, Arrival::most_piece);
  if (arrival.offset < piece.size) return ask_for_piece(id);
  if (ContentId::of(arrival.bytes.bytes()) != id) {
    arrival.offset = 0;
    return ask_another(id, ErrorCode::corrupt);
  }
  store(id, arrival.bytes, [this, id](Result<void> stored) { end_arrival(id, std::move(stored)); });
}

void ContentStore::end_arrival(ContentId id, Result<void> result) {
  const auto ended = arrivals_.extract(id);
  if (ended.empty()) return;
  for (Completion<void>& done : ended.mapped()->waiting)
    done(result);
  start_arrivals();
}

}  // namespace keel
