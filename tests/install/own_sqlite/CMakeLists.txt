# A project with its own SQLite. It defines that target before it finds Keel, or afterwards with -DLATE=ON.
cmake_minimum_required(VERSION 4.4)
project(own_sqlite LANGUAGES CXX)

if(LATE)
  set(CMAKE_DISABLE_FIND_PACKAGE_SQLite3 ON)  # as on a system without SQLite
  find_package(keel REQUIRED COMPONENTS sqlite)
endif()
add_library(SQLite::SQLite3 INTERFACE IMPORTED)
target_link_libraries(SQLite::SQLite3 INTERFACE -lsqlite_of_the_project)
if(NOT LATE)
  find_package(keel REQUIRED COMPONENTS sqlite)
endif()

add_executable(program ../../../examples/hello/main.cpp)
target_link_libraries(program PRIVATE keel::sqlite)
