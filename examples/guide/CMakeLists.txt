# The short excerpts of docs/guide/, as one program.
cmake_minimum_required(VERSION 4.4)
project(guide LANGUAGES CXX)

find_package(keel REQUIRED)
add_executable(guide main.cpp)
target_link_libraries(guide PRIVATE keel::keel)

enable_testing()
add_test(NAME output COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/output_test.py" $<TARGET_FILE:guide>)
set_tests_properties(output PROPERTIES TIMEOUT 120)
