# A slow state machine on its own thread, and a task that runs only on the leader.
cmake_minimum_required(VERSION 4.4)
project(background LANGUAGES CXX)

find_package(keel REQUIRED)
add_executable(reports reports.cpp)
target_link_libraries(reports PRIVATE keel::keel)

enable_testing()
add_test(NAME reports COMMAND python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/reports_test.py" $<TARGET_FILE:reports>)
set_tests_properties(reports PROPERTIES TIMEOUT 120)
