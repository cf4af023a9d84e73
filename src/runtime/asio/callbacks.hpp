#pragma once

#include <functional>
#include <string_view>

#include <boost/asio/io_context.hpp>

namespace keel {

// Runs a loop until it is stopped, and then the callbacks that were posted before. For loops with a thread of their
// own: an exception from a user's callback ends only that callback, and `log` gets a line about it.
void run_callbacks(boost::asio::io_context& loop, const std::function<void(std::string_view)>& log);

}  // namespace keel
