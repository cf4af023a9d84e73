#include "keelkv/server/trace_file.hpp"

#include <fcntl.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <utility>

#include <fmt/format.h>

namespace keelkv {

namespace {

std::string io_error(const std::string& path, int number) {
  return fmt::format("{}: cannot write the trace: {}", path, std::strerror(number));
}

// A killed process may have left an incomplete line, which the next line must not be appended to.
bool ends_within_a_line(const std::string& path) {
  std::error_code error;
  if (!std::filesystem::is_regular_file(path, error)) return false;  // opening a pipe would block until it has a writer
  std::ifstream file(path, std::ios::binary);
  file.seekg(-1, std::ios::end);
  const int last = file.get();
  return file.good() && last != '\n';
}

}  // namespace

Result<std::unique_ptr<TraceFile>> TraceFile::open(const std::string& path, std::string_view first,
                                                   std::function<void(const std::string&)> on_error,
                                                   TraceFileOptions options) {
  const bool broken = ends_within_a_line(path);
  const int descriptor = ::open(path.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NONBLOCK, 0600);
  if (descriptor < 0) return fail(ErrorCode::io, io_error(path, errno));
  std::unique_ptr<TraceFile> trace(new TraceFile(descriptor, path, std::move(on_error), std::move(options)));
  if (broken) trace->writer_.write_always("");
  trace->writer_.write_always(first);
  return trace;
}

TraceFile::TraceFile(int descriptor, std::string path, std::function<void(const std::string&)> on_error,
                     TraceFileOptions options)
    : path_(std::move(path)),
      on_error_(std::move(on_error)),
      max_written_(options.max_written),
      writer_(descriptor,
              {.max_waiting = options.max_waiting,
               .gap =
                   [this](std::uint64_t dropped) {
                     return sim::json_line({.at = at_,
                                            .kind = sim::TraceKind::fault,
                                            .node = node_,
                                            .number = dropped,
                                            .name = "dropped",
                                            .text = "lines dropped here: the disk is too slow for the trace"});
                   },
               .before_write = std::move(options.before_write)}) {}

void TraceFile::give_up(const std::string& why) {
  given_up_ = true;
  on_error_(why);
}

void TraceFile::write(sim::SimTime at, NodeId node, std::string_view line) {
  if (given_up_) return;
  at_ = at;
  node_ = node;
  const std::uint64_t dropped_before = dropped();
  writer_.write(line);
  if (dropped() == dropped_before) written_ += line.size() + 1;
  if (const int error = writer_.error(); error != 0) return give_up(io_error(path_, error));
  if (written_ >= max_written_) {
    give_up(fmt::format("{}: the trace has grown by {} bytes and is not continued", path_, written_));
  }
}

void TraceFile::end(std::string_view line) {
  if (!given_up_) writer_.write_always(line);
}

}  // namespace keelkv
