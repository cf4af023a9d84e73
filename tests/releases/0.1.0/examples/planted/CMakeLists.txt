# A state machine with a bug in it, and a test in which the simulator finds it.
cmake_minimum_required(VERSION 3.25)
project(planted LANGUAGES CXX)

find_package(keel REQUIRED)
set(CMAKE_CXX_STANDARD 23)

add_executable(bank_test bank_test.cpp)
target_link_libraries(bank_test PRIVATE keel::sim)

enable_testing()
add_test(NAME planted COMMAND bank_test)
set_tests_properties(planted PROPERTIES TIMEOUT 240)
