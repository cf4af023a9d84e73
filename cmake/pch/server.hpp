// For the layers that use Boost, and for the programs.
#include <future>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>

#include "keel/replica/lite.hpp"
#include "port.hpp"
