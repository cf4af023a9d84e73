// How a host asks another one whether its groups still exist: see RemovalWatch. The bytes are described in
// docs/internals/formats-storage.md.
#pragma once

#include <cstddef>
#include <vector>

#include "keel/base/error.hpp"
#include "keel/base/ids.hpp"
#include "keel/base/payload.hpp"

namespace keel::multi {

struct RemovalNote {
  static constexpr std::size_t max_groups = 1024;

  struct Group {
    GroupId id;
    Index created;  // as in Origin

    bool operator==(const Group&) const = default;
  };

  bool is_answer = false;
  GroupId last = {};               // the last group of the question
  std::vector<Group> groups = {};  // an answer has those that were removed

  bool operator==(const RemovalNote&) const = default;
};

[[nodiscard]] std::vector<std::byte> encode_removal_note(const RemovalNote& note);
// Ignores the fields that a later release has added at the end. Error: `corrupt`.
[[nodiscard]] Result<RemovalNote> decode_removal_note(ByteView bytes);

}  // namespace keel::multi
