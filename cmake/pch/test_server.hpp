// For the tests of replicas, hosts and programs.
#include "keel/host.hpp"
#include "keel/replica/lite.hpp"
#include "keel/sim/sim_disk.hpp"
#include "test_node.hpp"
