# A replicated service whose state is in SQLite.
cmake_minimum_required(VERSION 4.4)
project(bank LANGUAGES CXX)

find_package(keel REQUIRED COMPONENTS sqlite)
add_executable(bank main.cpp)
target_link_libraries(bank PRIVATE keel::keel keel::sqlite)

enable_testing()
add_test(NAME bank COMMAND python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/kill_test.py" $<TARGET_FILE:bank>)
set_tests_properties(bank PROPERTIES TIMEOUT 120 ENVIRONMENT "PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR}/../snapshots")
