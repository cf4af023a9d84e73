// For the tests of the node and the layers below it.
#include <fstream>
#include <future>
#include <random>

#include "../../tests/support/thin_macros.hpp"
#include "keel/node/node.hpp"
#include "port.hpp"
