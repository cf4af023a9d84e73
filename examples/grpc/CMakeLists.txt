# A keel::Node that talks to its peers through gRPC. Debian: libgrpc++-dev, libprotobuf-dev, protobuf-compiler-grpc, pkg-config.
cmake_minimum_required(VERSION 3.25)
project(grpc_example LANGUAGES CXX)

find_package(keel REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(GRPC REQUIRED IMPORTED_TARGET grpc++ protobuf)
find_program(PROTOC protoc REQUIRED)
find_program(GRPC_PLUGIN grpc_cpp_plugin REQUIRED)

add_custom_command(OUTPUT peer.pb.cc peer.pb.h peer.grpc.pb.cc peer.grpc.pb.h
                   COMMAND "${PROTOC}" --cpp_out=. --grpc_out=. "--plugin=protoc-gen-grpc=${GRPC_PLUGIN}"
                           "-I${CMAKE_CURRENT_SOURCE_DIR}" peer.proto
                   DEPENDS peer.proto VERBATIM)

add_library(transport STATIC batch_transport.cpp grpc_transport.cpp peer.pb.cc peer.grpc.pb.cc)
target_include_directories(transport PRIVATE "${CMAKE_CURRENT_BINARY_DIR}")
target_link_libraries(transport PUBLIC keel::port PRIVATE PkgConfig::GRPC)
set_target_properties(transport PROPERTIES UNITY_BUILD ON)  # reads gRPC's headers once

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
