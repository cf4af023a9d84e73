cmake_minimum_required(VERSION 4.4)
project(test_package LANGUAGES CXX)
enable_testing()

find_package(keel REQUIRED)
add_executable(one_member main.cpp)
target_link_libraries(one_member PRIVATE keel::keel)
add_test(NAME one_member COMMAND one_member)

if(TARGET keel::sim)
  add_executable(simulated "${CMAKE_CURRENT_SOURCE_DIR}/../../../examples/simulator/counter_test.cpp")
  target_link_libraries(simulated PRIVATE keel::sim)
  add_test(NAME simulated COMMAND simulated)
endif()
