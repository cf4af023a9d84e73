# The smallest service that encodes its own commands and snapshots. examples/counter uses typed commands instead.
cmake_minimum_required(VERSION 4.4)
project(hello LANGUAGES CXX)

find_package(keel REQUIRED)
add_executable(counter main.cpp)
target_link_libraries(counter PRIVATE keel::keel)

enable_testing()
add_test(NAME counter COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/kill_test.py" $<TARGET_FILE:counter>)
set_tests_properties(counter PROPERTIES TIMEOUT 120)
