#pragma once

#include <cstddef>
#include <list>
#include <string>

#include "keel/base/ids.hpp"
#include "keelkv/namespace.hpp"

namespace keelkv {

// The messages that a client has published to itself, until the replies to their commands are sent. A message is
// delivered when its entry is applied, which is before the reply arrives. Later messages wait too, to keep the order.
class HeldMessages {
 public:
  // The messages that are added from now on wait for the reply to the entry after `applied`.
  void hold_after(Index applied) {
    if (parts_.empty() || parts_.back().applied != applied) parts_.push_back({applied, {}});
  }
  // Requires `is_holding`.
  void add(const std::string& message) {
    parts_.back().text += message;
    bytes_ += message.size();
  }
  // Appends to `out` the messages that wait for this entry or an earlier one.
  void release(Index answered, std::string& out) {
    while (!parts_.empty() && parts_.front().applied < answered)
      release_first(out);
  }
  void release_all(std::string& out) {
    while (!parts_.empty())
      release_first(out);
  }

  [[nodiscard]] bool is_holding() const { return !parts_.empty(); }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }

 private:
  struct Part {
    Index applied;
    std::string text;
  };

  void release_first(std::string& out) {
    out += parts_.front().text;
    bytes_ -= parts_.front().text.size();
    parts_.pop_front();
  }

  std::list<Part> parts_;
  std::size_t bytes_ = 0;
};

}  // namespace keelkv
