#pragma once

#include <cstdint>
#include <string_view>

namespace keelkv {

enum class LetterCase : bool { matters, ignored };

// Limits the matching work of one command: otherwise a pattern of kilobytes against keys of the same size would take
// the product of both lengths. Once the steps are used up nothing matches any more, and the command replies with an
// error.
class GlobSteps {
 public:
  GlobSteps() = default;
  // The limit for all commands of a transaction together. `allow_for` adds nothing to it, because each command may go
  // through all keys again.
  static GlobSteps for_transaction() { return exactly(8 * for_all); }
  static GlobSteps exactly(std::uint64_t count) {
    GlobSteps steps;
    steps.left_ = count;
    steps.grow_ = false;
    return steps;
  }
  // Each text adds to the limit, so that a command is not refused merely for having many texts to match.
  void allow_for(std::string_view text) {
    if (grow_ && left_ > 0) left_ += 2 * text.size() + 64;
  }
  [[nodiscard]] bool take(std::uint64_t steps) {
    left_ -= steps < left_ ? steps : left_;
    return left_ > 0;
  }
  [[nodiscard]] std::uint64_t left() const { return left_; }
  [[nodiscard]] bool spent() const { return left_ == 0; }

  static constexpr std::uint64_t for_all = std::uint64_t{16} << 20;
  static constexpr std::string_view error = "ERR the pattern takes too many steps to match; choose a shorter one";

 private:
  std::uint64_t left_ = for_all;
  bool grow_ = true;
};

// Whether `text` matches a Redis pattern: * ? [abc] [^a] [a-z], and \ to escape a character. Uses at least one step,
// and at most the product of both lengths.
[[nodiscard]] bool matches_glob(std::string_view pattern, std::string_view text, LetterCase letters, GlobSteps& steps);

}  // namespace keelkv
