# Tests for an executor, a transport and a log store of your own. Here they test parts that Keel ships.
cmake_minimum_required(VERSION 4.4)
project(conformance LANGUAGES CXX)

find_package(keel REQUIRED COMPONENTS sim)
find_package(GTest REQUIRED)

add_executable(parts parts.cpp)
target_link_libraries(parts PRIVATE keel::conformance keel::transport keel::sim GTest::gtest_main)

enable_testing()
add_test(NAME parts COMMAND parts)
set_tests_properties(parts PROPERTIES TIMEOUT 240)
