// Boost.JSON's own sources, compiled into this library: programs that embed Keel then need only Boost's headers.
#include <boost/json/src.hpp>
