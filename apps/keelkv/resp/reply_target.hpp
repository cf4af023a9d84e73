#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>

#include "keelkv/resp/resp_writer.hpp"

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
  ReplyTarget(RespVersion version, std::size_t limit, std::shared_ptr<ReplyBudget> all)
      : version_(version), own_{.limit = limit}, all_(std::move(all)) {}
  ~ReplyTarget() { all_->used -= own_.used; }
  ReplyTarget(const ReplyTarget&) = delete;
  ReplyTarget& operator=(const ReplyTarget&) = delete;

  [[nodiscard]] RespVersion version() const { return version_; }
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
};

}  // namespace keelkv
