# Files of megabytes, replicated with a log of bytes.
cmake_minimum_required(VERSION 4.4)
project(files LANGUAGES CXX)

find_package(keel REQUIRED)
add_executable(files main.cpp)
target_link_libraries(files PRIVATE keel::keel)

enable_testing()
add_test(NAME files COMMAND python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/files_test.py" $<TARGET_FILE:files>)
set_tests_properties(files PROPERTIES TIMEOUT 120)
