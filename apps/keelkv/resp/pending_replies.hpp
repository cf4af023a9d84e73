#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "keelkv/namespace.hpp"
#include "keelkv/resp/resp_writer.hpp"
#include "runtime/net/address.hpp"

namespace keelkv {

// Limits the bytes of replies that were created but not yet taken over by their connections.
struct ReplyBudget {
  std::size_t limit = 0;
  std::size_t used = 0;
  [[nodiscard]] std::size_t left() const { return limit - std::min(limit, used); }
};

// The receiver of a command's reply, passed as the command's context. Where a command is applied without one, no client
// waits and no reply is created. There is one for each client; `all` is shared by all clients of a node.
class ReplyTarget {
 public:
  ReplyTarget(RespVersion version, std::size_t limit, std::shared_ptr<ReplyBudget> all, net::Address client = {})
      : version_(version), own_{.limit = limit}, all_(std::move(all)), client_(std::move(client)) {}
  ~ReplyTarget() { all_->used -= own_.used; }
  ReplyTarget(const ReplyTarget&) = delete;
  ReplyTarget& operator=(const ReplyTarget&) = delete;

  [[nodiscard]] RespVersion version() const { return version_; }
  // For the audit log, also after the client has left.
  [[nodiscard]] const net::Address& client() const { return client_; }
  // The maximum size of the next reply. A larger reply is left empty.
  [[nodiscard]] std::size_t free_bytes() const { return std::min(own_.left(), all_->left()); }
  void made(std::size_t bytes) {
    own_.used += bytes;
    all_->used += bytes;
  }
  void taken(std::size_t bytes) {
    own_.used -= bytes;
    all_->used -= bytes;
  }

  // Sets the protocol version and the limit for the replies to later commands.
  void update(RespVersion version, std::size_t limit) {
    version_ = version;
    own_.limit = limit;
  }

 private:
  RespVersion version_;
  ReplyBudget own_;
  std::shared_ptr<ReplyBudget> all_;
  net::Address client_;
};

// Puts replies, which become ready in any order, into the order of their requests.
class ReplyQueue {
 public:
  using Place = std::uint32_t;  // wraps around; there are never that many at once

  // Reserves the next place in the order.
  Place open() {
    waiting_.emplace_back();
    return first_ + static_cast<Place>(waiting_.size() - 1);
  }

  // Sets the reply for `place`. Appends to `out` all replies that no longer have to wait.
  void finish(Place place, std::string reply, std::string& out) {
    if (place != first_) {
      bytes_ += reply.size();
      waiting_[place - first_] = std::move(reply);
      return;
    }
    out.append(reply);
    pop();
    for (; !waiting_.empty() && waiting_.front(); pop()) {
      bytes_ -= waiting_.front()->size();
      out.append(*waiting_.front());
    }
  }

  // Gives up `place`, which must be open, and all later ones. None of them may be finished afterwards.
  void drop_from(Place place) {
    for (; waiting_.size() > place - first_; waiting_.pop_back())
      bytes_ -= waiting_.back() ? waiting_.back()->size() : 0;
  }

  [[nodiscard]] std::size_t size() const { return waiting_.size(); }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }
  [[nodiscard]] std::size_t memory() const { return bytes_ + waiting_.size() * sizeof(waiting_.front()); }
  [[nodiscard]] bool empty() const { return waiting_.empty(); }

 private:
  void pop() {
    waiting_.pop_front();
    ++first_;
  }

  Place first_ = 0;  // the place of the front of `waiting_`
  std::deque<std::optional<std::string>> waiting_;
  std::size_t bytes_ = 0;  // size of the replies in `waiting_`
};

}  // namespace keelkv
