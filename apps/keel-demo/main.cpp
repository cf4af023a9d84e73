// keel-demo: runs three keelkv processes under load, kills the leader, and checks that no acknowledged write is lost.
#include "keel-demo/demo.hpp"
#include "keel-demo/registry.hpp"

int main(int argc, char** argv) {
  const auto options = demo::parse_flags(argc, argv);
  if (!options) return options.error();
  return options->stop ? demo::stop_all() : demo::run(*options);
}
