// keelkv: one node of a replicated key-value store that Redis clients can talk to.
#include "keelkv/server/program.hpp"

int main(int argc, char** argv) { return keelkv::run_program(argc, argv); }
