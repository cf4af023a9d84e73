#include <boost/asio.hpp>
#include <fmt/format.h>

#include "std.hpp"
