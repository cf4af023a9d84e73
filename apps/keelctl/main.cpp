// keelctl: the operator's tool for Keel's data directories and for keelkv.
#include "keelctl/program.hpp"

int main(int argc, char** argv) { return keelctl::run_program(argc, argv); }
