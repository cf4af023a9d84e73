# Written against 0.3.0: it uses what later releases have changed, and must never be adapted to them.
cmake_minimum_required(VERSION 3.25)
project(programs LANGUAGES CXX)

find_package(keel 0.3 REQUIRED)
add_executable(names names.cpp)
target_compile_options(names PRIVATE -Wall -Wextra -Werror)
target_link_libraries(names PRIVATE keel::keel)

enable_testing()
add_test(NAME names COMMAND names)
set_tests_properties(names PROPERTIES TIMEOUT 120)
