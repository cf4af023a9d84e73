// keelctl: the operator's tool for the clusters of any program that uses Keel.
#include "keelctl/program.hpp"

int main(int argc, char** argv) { return keelctl::run_program(argc, argv); }
