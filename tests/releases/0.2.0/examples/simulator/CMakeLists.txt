# Tests of your own state machine in the simulator: a scripted one, and random runs that find a planted bug.
cmake_minimum_required(VERSION 3.25)
project(simulator LANGUAGES CXX)

find_package(keel REQUIRED)

add_executable(counter_test counter_test.cpp)
target_link_libraries(counter_test PRIVATE keel::sim)
add_executable(bank_test bank_test.cpp)
target_link_libraries(bank_test PRIVATE keel::sim)

enable_testing()
add_test(NAME counter COMMAND counter_test)
add_test(NAME bank COMMAND bank_test)
set_tests_properties(counter bank PROPERTIES TIMEOUT 240)
