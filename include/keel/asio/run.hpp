#pragma once

#include <memory>
#include <optional>
#include <utility>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>

#include "keel/base/time.hpp"
#include "keel/port/completion.hpp"

namespace keel {

// Like io_context::run, but busy-polls for up to `spin` before it sleeps. This trades CPU for latency: waking a thread
// takes tens of microseconds, more if the processor sleeps too, and a command passes through several threads. The
// thread yields between polls. With a `spin` of zero this is io_context::run.
//
// Returns, and throws, as io_context::run does. Only one thread at a time may call it.
void run(boost::asio::io_context& context, Duration spin);

// Starts an operation and runs the loop until it has ended: for programs that wait for each operation. The loop must
// not be stopped meanwhile.
template <class T, class Begin>
Result<T> run_until_done(boost::asio::io_context& context, Begin begin) {
  const auto result = std::make_shared<std::optional<Result<T>>>();
  const auto busy = boost::asio::make_work_guard(context);
  begin(Completion<T>([result](Result<T> ended) { *result = std::move(ended); }));
  context.restart();
  while (!result->has_value())
    context.run_one();
  return std::move(**result);
}

}  // namespace keel
