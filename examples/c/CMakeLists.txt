# The counter in C. Without CMake: cc -o counter main.c $(pkg-config --cflags --libs keel-c)
cmake_minimum_required(VERSION 4.4)
project(counter LANGUAGES C)
set(CMAKE_C_STANDARD 23)

find_package(keel REQUIRED COMPONENTS c)
add_executable(counter main.c)
target_link_libraries(counter PRIVATE keel::c)
