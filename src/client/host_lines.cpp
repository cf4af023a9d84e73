#include "client/host_lines.hpp"

#include <algorithm>

#include "client/retry_rules.hpp"

namespace keel::client {

HostLines::HostLines(Connector& client, Executor& executor, std::function<void()> dialled)
    : executor_(executor), dialled_(std::move(dialled)) {
  for (std::size_t server = 0; server < client.servers(); ++server)
    lines_.push_back({client.make_for_host(server)});
}

// Whether the server is connected and responsive. If not, dials the server once `dial_at` is reached.
bool HostLines::answers(Line& line) {
  if (const auto host = line.connector->answering()) {
    line.host = *host;
    line.refuses = false;
    return true;
  }
  if (executor_.now() < line.dial_at) return false;
  line.dial_at = Instant::max();
  line.connector->call({}, 2 * longest_attempt, [this, &line](const Result<Answer>& pong) {
    line.dial_at = executor_.now() + dial_pause;
    line.host = line.connector->answering().value_or(line.host);
    line.refuses = !pong && !is_temporary(pong.error().code);
    if (!pong) trouble_ = {line.refuses ? pong.error().code : ErrorCode::no_leader, pong.error().message};
    dialled_();
  });
  return false;
}

// A host that has answered nowhere yet may be at any address that is not connected.
std::optional<std::size_t> HostLines::choose(NodeId host, std::size_t start) {
  if (host != nobody) {
    const auto known = std::ranges::find(lines_, host, &Line::host);
    if (known != lines_.end() && answers(*known)) return known - lines_.begin();
    for (auto each = lines_.begin(); known == lines_.end() && each != lines_.end(); ++each) {
      if (answers(*each) && each->host == host) return each - lines_.begin();
    }
  }
  for (std::size_t step = 0; step < lines_.size(); ++step) {
    const std::size_t server = (start + step) % lines_.size();
    if (answers(lines_[server])) return server;
  }
  return std::nullopt;
}

void HostLines::call(std::size_t server, Request request, Duration timeout, Completion<Answer> done) {
  lines_[server].connector->call(std::move(request), timeout, std::move(done));
}

bool HostLines::all_refuse() const {
  return std::ranges::all_of(lines_, [](const Line& line) { return line.refuses && line.dial_at != Instant::max(); });
}

void HostLines::close() {
  for (Line& line : lines_)
    line.connector->close();
}

}  // namespace keel::client
