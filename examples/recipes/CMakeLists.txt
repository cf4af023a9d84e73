# The recipes from C++, C and Python. All three programs use the same directory in the test.
cmake_minimum_required(VERSION 4.4)
project(recipes LANGUAGES C CXX)
set(CMAKE_C_STANDARD 23)

find_package(keel REQUIRED)
add_executable(recipes main.cpp)
target_link_libraries(recipes PRIVATE keel::recipes)
add_executable(recipes-c main.c)
target_link_libraries(recipes-c PRIVATE keel::c)

enable_testing()
add_test(NAME recipes COMMAND python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/languages_test.py" $<TARGET_FILE:recipes>
                              $<TARGET_FILE:recipes-c>)
set_tests_properties(recipes PROPERTIES TIMEOUT 200 ENVIRONMENT
                     "KEEL_LIBRARY=$<TARGET_FILE:keel::c>;PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR}/../../python")
