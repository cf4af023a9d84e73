#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <string>
#include <string_view>

namespace keelkv {

enum class RespVersion : std::uint8_t { resp2 = 2, resp3 = 3 };

// Appends one reply, value by value, to a buffer, in either protocol version. Types that only RESP3 has are written as
// what RESP2 clients expect instead. A value that would make the buffer larger than `max_bytes` is omitted, and so is
// everything after it; `overflowed` then returns true, and the buffer does not contain a complete reply. With
// `max_bytes` 0 nothing is written.
class RespWriter {
 public:
  RespWriter(std::string& out, RespVersion version, std::size_t max_bytes = std::numeric_limits<std::size_t>::max())
      : out_(out), begin_(out.size()), max_bytes_(max_bytes), version_(version) {}

  void ok() { status("OK"); }
  void status(std::string_view text);  // must not contain line ends
  // `text` begins with the error code (ERR, WRONGTYPE, ...). Line ends in it are replaced by spaces.
  void error(std::string_view text);
  void integer(std::int64_t value);
  void bulk(std::string_view bytes);
  void text(std::string_view lines);  // human-readable text: a verbatim string in RESP3
  void number(double value);
  // A complete reply that is already encoded in this writer's version.
  void append(std::string_view encoded) {
    if (fits(encoded.size())) out_.append(encoded);
  }
  void null();
  void null_array();
  // Must be followed by `size` values.
  void array(std::size_t size) { header('*', size); }
  void set(std::size_t size) { header(version_ == RespVersion::resp3 ? '~' : '*', size); }
  void map(std::size_t pairs);
  // Something that the client has not asked for, such as a message.
  void push(std::size_t size) { header(version_ == RespVersion::resp3 ? '>' : '*', size); }

  // Starts a pair of values: an array in RESP3; nothing in RESP2, where both are elements of the enclosing array.
  void pair() {
    if (version_ == RespVersion::resp3) array(2);
  }
  // Starts an array of `pairs` pairs.
  void array_of_pairs(std::size_t pairs) { array(version_ == RespVersion::resp3 ? pairs : 2 * pairs); }

  // Takes back all that this writer has written.
  void start_over() {
    out_.resize(begin_);
    overflowed_ = false;
  }

  [[nodiscard]] RespVersion version() const { return version_; }
  void use(RespVersion version) { version_ = version; }
  [[nodiscard]] bool overflowed() const { return overflowed_; }

 private:
  bool fits(std::size_t bytes);
  void header(char type, std::uint64_t number);
  void blob(char type, std::string_view prefix, std::string_view bytes);

  std::string& out_;
  std::size_t begin_;
  std::size_t max_bytes_;
  RespVersion version_;
  bool overflowed_ = false;
};

}  // namespace keelkv
