# A message broker: timers, consumers that follow the log, and work on the leader only.
cmake_minimum_required(VERSION 4.4)
project(broker LANGUAGES CXX)

find_package(keel REQUIRED)
add_executable(broker main.cpp)
target_link_libraries(broker PRIVATE keel::keel)

enable_testing()
add_test(NAME broker COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/kill_test.py" $<TARGET_FILE:broker>)
set_tests_properties(broker PROPERTIES TIMEOUT 240)
