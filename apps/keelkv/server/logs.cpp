#include "keelkv/server/logs.hpp"

#include <chrono>
#include <mutex>

#include <fmt/format.h>
#include <spdlog/sinks/base_sink.h>

#include "common/option_names.hpp"
#include "core/base/repeat_limit.hpp"
#include "core/base/text.hpp"

namespace keelkv {

namespace {

// A sink that writes through a LineWriter. spdlog's own asynchronous logger would block at exit until a slow reader has
// read everything.
class LineSink final : public spdlog::sinks::base_sink<std::mutex> {
 public:
  explicit LineSink(LineWriter& writer) : writer_(writer) {}

 private:
  void sink_it_(const spdlog::details::log_msg& message) override {
    std::uint64_t omitted = 0;
    if (message.level >= spdlog::level::warn) {
      const std::string_view text(message.payload.data(), message.payload.size());
      const auto passed =
          limit_.pass(without_numbers(text), Instant(std::chrono::steady_clock::now().time_since_epoch()));
      if (!passed) return;
      omitted = *passed;
    }
    spdlog::memory_buf_t formatted;
    formatter_->format(message, formatted);
    std::string_view whole(formatted.data(), formatted.size());
    if (whole.ends_with('\n')) whole.remove_suffix(1);
    std::string line = escape_controls(whole);  // the line may contain a name or a reason from a peer
    if (omitted > 0) line += fmt::format(" ({} similar lines suppressed before this one)", omitted);
    writer_.write(line);
  }
  void flush_() override {}

  LineWriter& writer_;
  RepeatLimit limit_{5};
};

spdlog::level::level_enum level_of(LogLevel level) {
  switch (level) {
    case LogLevel::trace: return spdlog::level::trace;
    case LogLevel::debug: return spdlog::level::debug;
    case LogLevel::info: return spdlog::level::info;
    case LogLevel::warn: return spdlog::level::warn;
    case LogLevel::error: return spdlog::level::err;
    case LogLevel::off: break;
  }
  return spdlog::level::off;
}

}  // namespace

Logs::Logs(NodeId node, const LogLevels& levels, LineWriter& writer) {
  const auto sink = std::make_shared<LineSink>(writer);
  for (std::size_t i = 0; i < log_subjects; ++i) {
    loggers_[i] = std::make_shared<spdlog::logger>(std::string(to_string(LogSubject(i))), sink);
    loggers_[i]->set_pattern(fmt::format("%Y-%m-%dT%H:%M:%S.%e keelkv {} %n %l: %v", node.value()));
    loggers_[i]->set_error_handler([&writer](const std::string& why) { writer.write("keelkv: cannot log: " + why); });
  }
  set_levels(levels);
}

void Logs::write(const LogLine& line) {
  of(line.subject).log(level_of(line.level), "{}", keel::apps::with_keelkv_flags(line.text));
}

void Logs::set_levels(const LogLevels& levels) {
  for (std::size_t i = 0; i < log_subjects; ++i)
    loggers_[i]->set_level(level_of(levels.of(LogSubject(i))));
}

}  // namespace keelkv
