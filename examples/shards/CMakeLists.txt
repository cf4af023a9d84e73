# A key-value service on disk, whose ranges split as they grow and move to a new host.
cmake_minimum_required(VERSION 4.4)
project(shards LANGUAGES CXX)

find_package(keel REQUIRED COMPONENTS rocksdb)

add_executable(shards main.cpp)
target_link_libraries(shards PRIVATE keel::keel keel::rocksdb)

enable_testing()
add_test(NAME shards COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/kill_test.py" $<TARGET_FILE:shards>)
set_tests_properties(shards PROPERTIES TIMEOUT 240)
