#include "keelkv/resp/resp_client.hpp"

#include <span>
#include <utility>

namespace keelkv {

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
