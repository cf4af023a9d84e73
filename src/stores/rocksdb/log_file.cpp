#include "stores/rocksdb/log_file.hpp"

#include <array>
#include <cstdarg>
#include <cstdio>
#include <ctime>
#include <fstream>
#include <mutex>
#include <utility>

#include <fmt/chrono.h>

namespace keel {
namespace {

class LogFile final : public rocksdb::Logger {
 public:
  LogFile(std::filesystem::path file, rocksdb::InfoLogLevel level) : Logger(level), file_(std::move(file)) {}

  using Logger::Logv;
  void LogHeader(const char* /*format*/, va_list /*arguments*/) override {}  // the options, at each start
  [[gnu::format(printf, 2, 0)]] void Logv(const char* format, va_list arguments) override {
    constexpr std::uintmax_t max_file_bytes = 1u << 20;
    std::array<char, 2048> line{};
    if (std::vsnprintf(line.data(), line.size(), format, arguments) < 0) return;
    const std::scoped_lock lock(mutex_);
    std::error_code missing;
    const bool is_full = std::filesystem::file_size(file_, missing) >= max_file_bytes;
    std::ofstream(file_, is_full && !missing ? std::ios::trunc : std::ios::app)
        << fmt::format("{:%F %T} {}\n", fmt::gmtime(std::time(nullptr)), line.data());
  }

 private:
  const std::filesystem::path file_;
  std::mutex mutex_;
};

}  // namespace

std::shared_ptr<rocksdb::Logger> make_log_file(std::filesystem::path file, rocksdb::InfoLogLevel level) {
  return std::make_shared<LogFile>(std::move(file), level);
}

}  // namespace keel
