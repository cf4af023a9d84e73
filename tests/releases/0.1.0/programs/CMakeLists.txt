# Written against 0.1.0: it uses what later releases have renamed or changed, and must never be adapted to them.
cmake_minimum_required(VERSION 3.25)
project(programs LANGUAGES CXX)

find_package(keel 0.1 REQUIRED)
add_executable(names names.cpp)
target_compile_options(names PRIVATE -Wall -Wextra -Werror)
target_link_libraries(names PRIVATE keel::base keel::raft keel::wire keel::port keel::node keel::client keel::storage
                                    keel::transport keel::machine keel::sim keel::trace keel::asio)

enable_testing()
add_test(NAME names COMMAND names)
set_tests_properties(names PROPERTIES TIMEOUT 120)
