#include "keelkv/server/contact_watch.hpp"

#include <utility>

#include "keelkv/server/kv_server.hpp"

namespace keelkv {
namespace {

constexpr Duration between_contact_probes = std::chrono::seconds(1);

}  // namespace

ContactWatch::ContactWatch(KvServer& server, std::function<bool()> is_needed, std::function<void()> on_lost)
    : server_(server), is_needed_(std::move(is_needed)), on_lost_(std::move(on_lost)), timer_(server.executor()) {}

void ContactWatch::start() {
  if (std::exchange(is_running_, true)) return;
  failing_since_.reset();
  timer_.after(between_contact_probes, [this] { probe(); });
}

void ContactWatch::probe() {
  is_running_ = is_needed_();
  if (!is_running_) return;
  server_.replica().read(
      {.deadline = server_.deadline()},
      [this, began = server_.executor().now()](const Result<Index>& result) { probed(began, result.has_value()); });
}

void ContactWatch::probed(Instant began, bool has_succeeded) {
  failing_since_ = has_succeeded ? std::nullopt : std::optional(failing_since_.value_or(began));
  if (failing_since_ && server_.executor().now() - *failing_since_ >= server_.settings().command_timeout) {
    failing_since_.reset();
    on_lost_();
  }
  timer_.at(began + between_contact_probes, [this] { probe(); });
}

}  // namespace keelkv
