# A keel::Node that talks to its peers through ZeroMQ. Debian: libzmq3-dev, cppzmq-dev, pkg-config.
cmake_minimum_required(VERSION 3.25)
project(zeromq_example LANGUAGES CXX)

find_package(keel REQUIRED)
find_package(cppzmq REQUIRED)

add_library(transport STATIC batch_transport.cpp zeromq_transport.cpp)
target_link_libraries(transport PUBLIC keel::port PRIVATE cppzmq)
set_target_properties(transport PROPERTIES UNITY_BUILD ON)  # reads the headers once

add_executable(words main.cpp)
target_link_libraries(words PRIVATE transport keel::asio)

option(BUILD_TESTING "Build the tests, which need GoogleTest" ON)
if(BUILD_TESTING)
  enable_testing()
  find_package(GTest REQUIRED)
  add_executable(conformance conformance_test.cpp)
  target_link_libraries(conformance PRIVATE transport keel::asio keel::conformance GTest::gtest_main)
  add_test(NAME conformance COMMAND conformance)
  add_test(NAME kill COMMAND python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/kill_test.py" $<TARGET_FILE:words>)
  set_tests_properties(conformance kill PROPERTIES TIMEOUT 240)
endif()
