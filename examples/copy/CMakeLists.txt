# A consumer of keys that keeps an exact copy of a table.
cmake_minimum_required(VERSION 4.4)
project(copy LANGUAGES CXX)

find_package(keel REQUIRED COMPONENTS rocksdb)
add_executable(copy main.cpp)
target_link_libraries(copy PRIVATE keel::keel keel::rocksdb)

enable_testing()
add_test(NAME clear COMMAND ${CMAKE_COMMAND} -E rm -rf data)
add_test(NAME exact COMMAND copy data)
set_tests_properties(clear PROPERTIES FIXTURES_SETUP empty_directory)
set_tests_properties(exact PROPERTIES FIXTURES_REQUIRED empty_directory TIMEOUT 120)
