#include "keelctl/new_password.hpp"

#include <termios.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <cstdio>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "core/base/token_file.hpp"
#include "server/access/passwords.hpp"

namespace keelctl {
namespace {

using keel::ErrorCode;
using keel::Result;

// Turns the terminal's echo off while this object lives, or until a signal ends the program.
class HiddenInput {
 public:
  HiddenInput() {
    ::tcgetattr(STDIN_FILENO, &usual);
    termios hidden = usual;
    hidden.c_lflag = (hidden.c_lflag & ~static_cast<tcflag_t>(ECHO)) | ECHONL;
    for (const int signal : signals)
      (void)std::signal(signal, end_program);
    ::tcsetattr(STDIN_FILENO, TCSANOW, &hidden);
  }
  ~HiddenInput() {
    ::tcsetattr(STDIN_FILENO, TCSANOW, &usual);
    for (const int signal : signals)
      (void)std::signal(signal, SIG_DFL);
  }
  HiddenInput(const HiddenInput&) = delete;
  HiddenInput& operator=(const HiddenInput&) = delete;

 private:
  static void end_program(int signal) {
    ::tcsetattr(STDIN_FILENO, TCSANOW, &usual);
    (void)std::signal(signal, SIG_DFL);
    (void)std::raise(signal);
  }

  static constexpr std::array signals{SIGINT, SIGTERM, SIGQUIT};
  static inline termios usual{};
};

// Overlong input is truncated, but remains too long to be accepted as a password.
std::string read_input(bool one_line) {
  std::string bytes;
  for (int next = 0; bytes.size() < keel::max_secret_file_bytes && (next = std::getchar()) != EOF;) {
    if (one_line && next == '\n') break;
    bytes += static_cast<char>(next);
  }
  return keel::secret_in(bytes).value_or(keel::SecretLine()).tidy;
}

Result<std::string> ask_twice() {
  const HiddenInput hidden;
  fmt::print(stderr, "New password: ");
  std::string first = read_input(true);
  if (first.empty()) return first;
  fmt::print(stderr, "The same again: ");
  if (read_input(true) == first) return first;
  return keel::fail(ErrorCode::invalid, "nothing was changed: the two passwords differ");
}

Result<std::string> password_in(const std::string& file) {
  if (file == "-") return ::isatty(STDIN_FILENO) == 1 ? ask_twice() : read_input(false);
  const auto line = keel::read_secret(file, "password");
  if (!line) return std::unexpected(line.error());
  return line->tidy;
}

}  // namespace

Result<std::string> read_new_password(const std::string& file) {
  auto password = password_in(file);
  if (!password) return password;
  if (password->empty())
    return keel::fail(ErrorCode::invalid, "the new password is empty; to remove a password, use --no-password");
  if (password->size() > keel::Passwords::max_password_bytes || keel::escape_controls(*password) != *password) {
    return keel::fail(ErrorCode::invalid,
                      fmt::format("the new password must be at most {} bytes of UTF-8, without control characters",
                                  keel::Passwords::max_password_bytes));
  }
  return password;
}

}  // namespace keelctl
