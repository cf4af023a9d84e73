// The text of the files in a directory of certificates, which people paste, indent and concatenate.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keel/base/error.hpp"

namespace keel::tls {

// UTF-8 with '\n' for every line end and ' ' for every no-break space, without byte order marks and zero-width spaces.
[[nodiscard]] std::string tidy_text(std::string_view bytes);

struct PemBlock {
  std::string label;     // "CERTIFICATE"
  std::string body;      // without blanks
  std::size_t line = 0;  // where it begins, from 1

  [[nodiscard]] bool is_certificate() const;
  [[nodiscard]] bool is_private_key() const { return label.ends_with("PRIVATE KEY"); }
  // In the strict form of RFC 7468.
  [[nodiscard]] std::string text() const;
};

// Whether a block with this label, or with this damaged line, may take trust away. Such a block is never skipped.
[[nodiscard]] bool may_restrict_trust(std::string_view marker);

// Receives the first flaw of a file that can be skipped without trusting anybody more.
using Flaw = std::optional<Error>;

// Comments may stand between the blocks, but nothing that looks like a part of one: OpenSSL would skip that in silence.
// Error: `invalid`, with the number of the line. It never quotes the text, which may be a key. With `skipped`,
// stray text between the blocks is no error.
[[nodiscard]] Result<std::vector<PemBlock>> pem_blocks(std::string_view bytes, Flaw* skipped = nullptr);

}  // namespace keel::tls
