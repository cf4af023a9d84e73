# A keel::Node that talks to its peers through ZeroMQ, or with -DTRANSPORT=grpc through gRPC.
cmake_minimum_required(VERSION 4.4)
project(transports_example LANGUAGES CXX)
set(TRANSPORT zeromq CACHE STRING "zeromq or grpc")

find_package(keel REQUIRED)

add_library(transport STATIC batch_transport.cpp)
target_link_libraries(transport PUBLIC keel::port)
set_target_properties(transport PROPERTIES UNITY_BUILD ON)  # reads the headers once

string(TOLOWER "${TRANSPORT}" chosen)
if(chosen STREQUAL "zeromq")  # Debian: libzmq3-dev, cppzmq-dev, pkg-config
  find_package(cppzmq REQUIRED)
  target_sources(transport PRIVATE zeromq_transport.cpp)
  target_link_libraries(transport PRIVATE cppzmq)
elseif(chosen STREQUAL "grpc")  # Debian: libgrpc++-dev, libprotobuf-dev, protobuf-compiler-grpc
  find_package(gRPC CONFIG REQUIRED)
  find_program(PROTOC protoc REQUIRED)
  find_program(GRPC_PLUGIN grpc_cpp_plugin REQUIRED)
  add_custom_command(OUTPUT peer.pb.cc peer.pb.h peer.grpc.pb.cc peer.grpc.pb.h
                     COMMAND "${PROTOC}" --cpp_out=. --grpc_out=. "--plugin=protoc-gen-grpc=${GRPC_PLUGIN}"
                             "-I${CMAKE_CURRENT_SOURCE_DIR}" peer.proto
                     DEPENDS peer.proto VERBATIM)
  target_sources(transport PRIVATE grpc_transport.cpp peer.pb.cc peer.grpc.pb.cc)
  target_include_directories(transport PRIVATE "${CMAKE_CURRENT_BINARY_DIR}")
  target_link_libraries(transport PRIVATE gRPC::grpc++)
else()
  message(FATAL_ERROR "invalid TRANSPORT '${TRANSPORT}': expected zeromq or grpc")
endif()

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
