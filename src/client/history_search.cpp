#include "client/history_search.hpp"

#include <utility>

#include "client/connector.hpp"

namespace keel::client {

HistorySearch::HistorySearch(Connector& client, std::shared_ptr<KnownHistory> known, Executor& executor)
    : client_(client), known_(std::move(known)), executor_(executor) {
  known_->on_search([this] { ask_at(executor_.now()); });
}

HistorySearch::~HistorySearch() { close(); }

void HistorySearch::close() {
  known_->on_search({});
  timer_.cancel();
  keep_probes(0);
}

void HistorySearch::ask_at(Instant when) {
  timer_.at(when, [this] { ask_all(); });
}

// A server reports its history when a connection begins, so each round opens new connections. Each is kept for
// `search_time`, so that a slow server can answer.
void HistorySearch::ask_all() {
  constexpr auto rounds = static_cast<std::size_t>(KnownHistory::search_time / KnownHistory::search_interval);
  if (!known_->continue_search()) return keep_probes(0);
  for (std::size_t server = 0; server < client_.servers(); ++server)
    probes_.emplace_back(client_.make_probe(server))->call({}, KnownHistory::search_time, [](const Result<Answer>&) {});
  keep_probes(rounds * client_.servers());
  ask_at(executor_.now() + KnownHistory::search_interval);
}

void HistorySearch::keep_probes(std::size_t most) {
  for (; probes_.size() > most; probes_.pop_front())
    probes_.front()->close();
}

}  // namespace keel::client
