#pragma once

#include <expected>
#include <string>
#include <string_view>

namespace keelkv {

// What a script's first line declares: #!lua flags=no-writes,allow-oom
struct Shebang {
  bool is_there = false;
  bool has_no_writes = false;
  bool allows_oom = false;
  std::string_view code;  // the rest of the script, with the line's end so that line numbers stay right
};

// The error is the reply for the client.
[[nodiscard]] std::expected<Shebang, std::string> read_shebang(std::string_view source);

}  // namespace keelkv
