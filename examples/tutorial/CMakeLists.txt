# The lock service of docs/guide/tutorial.md.
cmake_minimum_required(VERSION 4.4)
project(tutorial LANGUAGES CXX)

find_package(keel REQUIRED)
link_libraries(keel::keel)
add_executable(lock_server server.cpp)
add_executable(lock_client client.cpp)

enable_testing()
if(TARGET keel::sim)
  add_executable(locks_test locks_test.cpp)
  target_link_libraries(locks_test PRIVATE keel::sim)
  add_test(NAME simulator COMMAND locks_test)
  set_tests_properties(simulator PROPERTIES TIMEOUT 120)
else()
  message(STATUS "locks_test is not built, because it needs the simulator: ./dev install sim")
endif()

# The steps need keelctl, and those in Python the package keel. Both use the same ports.
set(steps "${CMAKE_CURRENT_SOURCE_DIR}/steps_test.py")
set(twin "${CMAKE_CURRENT_SOURCE_DIR}/python")
add_test(NAME steps COMMAND python3 "${steps}" $<TARGET_FILE:lock_server> $<TARGET_FILE:lock_client>)
add_test(NAME steps_in_python COMMAND python3 "${steps}" "${twin}/server.py" "${twin}/client.py")
set_tests_properties(steps steps_in_python PROPERTIES TIMEOUT 120 RESOURCE_LOCK ports)
