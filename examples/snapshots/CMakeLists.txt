# State machines with snapshots: one in memory whose snapshots are copy-on-write, one that is durable by itself, and
# one whose snapshots are directories.
cmake_minimum_required(VERSION 4.4)
project(snapshots LANGUAGES CXX)

find_package(keel REQUIRED)
enable_testing()
foreach(program store journal checkpoint)
  add_executable(${program} ${program}.cpp)
  target_link_libraries(${program} PRIVATE keel::keel)
  add_test(NAME ${program}
           COMMAND python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/${program}_test.py" $<TARGET_FILE:${program}>)
  set_tests_properties(${program} PROPERTIES TIMEOUT 120)
endforeach()
