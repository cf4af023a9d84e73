#include "keelkv/resp/resp_client.hpp"

#include <algorithm>
#include <span>
#include <utility>

#include <fmt/format.h>

#include "keelkv/data/numbers.hpp"

namespace keelkv {

namespace {

constexpr std::size_t longest_line = 64u << 10;
constexpr std::size_t deepest = 8;  // lists within lists

class AnswerReader {
 public:
  explicit AnswerReader(std::string_view bytes) : left_(bytes) {}

  // None if more bytes are needed, or if something is wrong.
  std::optional<RespAnswer> take(std::size_t depth = 0) {
    const auto line = take_line();
    if (!line) return std::nullopt;
    const std::string_view rest = line->substr(1);
    switch (line->front()) {
      case '+': return RespAnswer{RespAnswer::Kind::text, std::string(rest), {}};
      case '-': return RespAnswer{RespAnswer::Kind::error, std::string(rest), {}};
      case ':': return RespAnswer{RespAnswer::Kind::number, std::string(rest), {}};
      case '$': return take_bulk(rest);
      case '*': return depth < deepest ? take_list(rest, depth) : refuse("too many nested lists");
      default: return refuse(fmt::format("unexpected first byte 0x{:02x}", static_cast<unsigned char>(line->front())));
    }
  }

  [[nodiscard]] std::string_view left() const { return left_; }
  [[nodiscard]] const std::string& wrong() const { return wrong_; }

 private:
  std::nullopt_t refuse(std::string what) {
    wrong_ = std::move(what);
    return std::nullopt;
  }

  std::optional<std::string_view> take_line() {
    const std::size_t end = left_.substr(0, longest_line).find("\r\n");
    if (end == std::string_view::npos && left_.size() >= longest_line) return refuse("a line without an end");
    if (end == std::string_view::npos) return std::nullopt;
    if (end == 0) return refuse("an empty line");
    const std::string_view line = left_.substr(0, end);
    left_.remove_prefix(end + 2);
    return line;
  }

  // -1 stands for a null.
  std::optional<std::int64_t> take_size(std::string_view text) {
    const auto size = parse_integer(text);
    if (!size || *size < -1 || *size > static_cast<std::int64_t>(max_answer_bytes))
      return refuse(fmt::format("invalid size '{}'", text.substr(0, 32)));
    return size;
  }

  std::optional<RespAnswer> take_bulk(std::string_view text) {
    const auto size = take_size(text);
    if (!size) return std::nullopt;
    if (*size < 0) return RespAnswer{};
    const auto bytes = static_cast<std::size_t>(*size);
    if (left_.size() < bytes + 2) return std::nullopt;
    if (left_.substr(bytes, 2) != "\r\n") return refuse("a string that is longer than its size");
    RespAnswer answer{RespAnswer::Kind::text, std::string(left_.substr(0, bytes)), {}};
    left_.remove_prefix(bytes + 2);
    return answer;
  }

  std::optional<RespAnswer> take_list(std::string_view text, std::size_t depth) {
    const auto size = take_size(text);
    if (!size) return std::nullopt;
    if (*size < 0) return RespAnswer{};
    RespAnswer list{RespAnswer::Kind::list, {}, {}};
    for (std::int64_t i = 0; i < *size; ++i) {
      auto item = take(depth + 1);
      if (!item) return std::nullopt;
      list.items.push_back(std::move(*item));
    }
    return list;
  }

  std::string_view left_;
  std::string wrong_;
};

}  // namespace

Result<std::optional<RespAnswer>> take_answer(std::string_view& bytes) {
  AnswerReader reader(bytes);
  auto answer = reader.take();
  if (answer) {
    bytes = reader.left();
    return answer;
  }
  if (!reader.wrong().empty()) return fail(ErrorCode::corrupt, "malformed reply: " + reader.wrong());
  if (bytes.size() > max_answer_bytes + longest_line)
    return fail(ErrorCode::corrupt, "malformed reply: it is too large");
  return std::nullopt;
}

namespace {

void append_request(const std::vector<std::string>& command, std::string& out) {
  out += "*" + std::to_string(command.size()) + "\r\n";
  for (const std::string& word : command)
    out += "$" + std::to_string(word.size()) + "\r\n" + word + "\r\n";
}

}  // namespace

void RespClient::close() {
  stream_.reset();
  received_ = net::Framer();
}

std::unexpected<Error> RespClient::close_after(Error error) {
  close();
  return net::is_end_of_stream(error) ? fail(ErrorCode::io, "the server closed the connection")
                                      : std::unexpected(std::move(error));
}

Result<void> RespClient::connect(const std::string& host, int port, std::chrono::milliseconds patience,
                                 const keel::tls::Context* tls) {
  close();
  const auto deadline = std::chrono::steady_clock::now() + patience;
  auto wire = net::BlockingStream::connect({host, static_cast<std::uint16_t>(port)}, deadline);
  if (!wire) return fail(wire.error().code, "connect: " + wire.error().message);
  auto stream = Stream::over(std::move(*wire), tls, host, deadline);
  if (!stream) return close_after(stream.error());
  stream_.emplace(std::move(*stream));
  return {};
}

Result<RespAnswer> RespClient::answer(Deadline deadline) {
  while (true) {
    const ByteView arrived = received_.arrived();
    std::string_view left(reinterpret_cast<const char*>(arrived.data()), arrived.size());
    auto taken = take_answer(left);
    if (!taken) return close_after(taken.error());
    if (*taken) {
      received_.take(arrived.size() - left.size());
      return std::move(**taken);
    }
    const auto bytes = stream_->read_some(received_.writable(), deadline);
    if (!bytes) return close_after(bytes.error());
    received_.commit(*bytes);
  }
}

Result<std::vector<RespAnswer>> RespClient::call_all(const std::vector<std::vector<std::string>>& commands,
                                                     std::chrono::milliseconds patience) {
  if (!connected()) return fail(ErrorCode::io, "not connected");
  const auto deadline = std::chrono::steady_clock::now() + patience;
  std::string bytes;
  for (const auto& command : commands)
    append_request(command, bytes);
  if (auto sent = stream_->write_all(std::as_bytes(std::span(bytes)), deadline); !sent)
    return close_after(sent.error());
  std::vector<RespAnswer> answers;
  while (answers.size() < commands.size()) {
    auto next = answer(deadline);
    if (!next) return std::unexpected(std::move(next.error()));
    answers.push_back(std::move(*next));
  }
  return answers;
}

Result<RespAnswer> RespClient::call(const std::vector<std::string>& command, std::chrono::milliseconds patience) {
  auto answers = call_all({command}, patience);
  if (!answers) return std::unexpected(std::move(answers.error()));
  return std::move(answers->front());
}

}  // namespace keelkv
