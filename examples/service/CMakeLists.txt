# The life of a service: backup and restore, more and other members, a new release. And one whose commands are slow.
cmake_minimum_required(VERSION 4.4)
project(service LANGUAGES CXX)

# Uses an installed Keel if there is one, and otherwise builds it from this source.
set(KEEL_SOURCE "${CMAKE_CURRENT_SOURCE_DIR}/../.." CACHE PATH "A checkout of Keel")
include(FetchContent)
FetchContent_Declare(keel SOURCE_DIR "${KEEL_SOURCE}" FIND_PACKAGE_ARGS 0.2)
FetchContent_MakeAvailable(keel)

add_executable(registry registry.cpp)
target_link_libraries(registry PRIVATE keel::keel)
add_executable(primes primes.cpp)
target_link_libraries(primes PRIVATE keel::keel)

enable_testing()
foreach(program registry primes)
  add_test(NAME ${program}
           COMMAND python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/${program}_test.py" $<TARGET_FILE:${program}>)
  set_tests_properties(${program} PROPERTIES TIMEOUT 240)
endforeach()
# Configures this project without an installed Keel.
add_test(NAME from_source
         COMMAND ${CMAKE_COMMAND} -S "${CMAKE_CURRENT_SOURCE_DIR}" -B from-source -G "${CMAKE_GENERATOR}"
                 "-DCMAKE_CXX_COMPILER=${CMAKE_CXX_COMPILER}" "-DKEEL_SOURCE=${KEEL_SOURCE}"
                 -DFETCHCONTENT_TRY_FIND_PACKAGE_MODE=NEVER)
