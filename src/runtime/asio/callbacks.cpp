#include "runtime/asio/callbacks.hpp"

#include <exception>

#include <fmt/format.h>

namespace keel {
namespace {

// Limits the callbacks that run after the loop has stopped, because a callback may keep posting itself.
constexpr int last_callbacks = 1 << 18;

}  // namespace

void run_callbacks(boost::asio::io_context& loop, const std::function<void(std::string_view)>& log) {
  const auto guarded = [&](auto call) {
    try {
      return call();
    } catch (const std::exception& thrown) {
      log(fmt::format("a callback threw an exception: {}", thrown.what()));
    } catch (...) {
      log("a callback threw something other than a std::exception");
    }
    return std::size_t{1};
  };
  while (!loop.stopped())
    guarded([&] { return loop.run(); });
  loop.restart();
  for (int i = 0; i < last_callbacks && guarded([&] { return loop.poll_one(); }) > 0; ++i) {
  }
}

}  // namespace keel
