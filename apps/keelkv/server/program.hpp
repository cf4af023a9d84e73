#pragma once

namespace keelkv {

// Does what the command line asks for, and returns the exit status.
int run_program(int argc, char** argv);

}  // namespace keelkv
