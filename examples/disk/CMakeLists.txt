# The excerpts of docs/guide/ about state on disk, as one program.
cmake_minimum_required(VERSION 4.4)
project(disk LANGUAGES CXX)

find_package(keel REQUIRED COMPONENTS rocksdb)
find_package(cereal REQUIRED)
add_executable(disk main.cpp)
target_link_libraries(disk PRIVATE keel::keel keel::rocksdb cereal::cereal)

enable_testing()
add_test(NAME output COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/output_test.py" $<TARGET_FILE:disk>)
set_tests_properties(output PROPERTIES TIMEOUT 120)
