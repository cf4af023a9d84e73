// keel-bench: benchmarks for Keel and its peers. Results are recorded in docs/reference/performance.md.
#include "keel-bench/program.hpp"

int main(int argc, char** argv) { return bench::run_program(argc, argv); }
