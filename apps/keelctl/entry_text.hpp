#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "keel/raft/access.hpp"
#include "keel/raft/entry.hpp"

namespace keelctl {

// The entry as one readable line, without a line end: index, term, kind, size, time, and what the payload says. A
// payload longer than `width` characters is cut.
[[nodiscard]] std::string entry_text(const keel::Entry& entry, std::size_t width);
// The column titles for the lines of `entry_text`.
[[nodiscard]] std::string entry_titles();
// The entry as one JSON object, with the whole payload: keelkv's commands as arrays of words, anything else in hex.
[[nodiscard]] std::string entry_json(const keel::Entry& entry);

// Bytes as printable ASCII. A text that is not a plain word is put in quotes, with \xHH and the like in it.
[[nodiscard]] std::string printable(std::string_view bytes);

// A summary such as "requires TLS; users alice (admin, password); revoked node 3". Never contains a password hash.
// Empty for an empty access list.
[[nodiscard]] std::string access_text(const keel::AccessList& access);

}  // namespace keelctl
