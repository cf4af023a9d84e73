# The counter in C++17. keel::c leaves the standard as it is, and needs no Boost.
cmake_minimum_required(VERSION 4.4)
project(counter LANGUAGES CXX)
set(CMAKE_CXX_STANDARD 17)

find_package(keel REQUIRED COMPONENTS c)
add_executable(counter main.cpp)
target_link_libraries(counter PRIVATE keel::c)
