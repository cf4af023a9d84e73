# keel_find_boost([COMPONENTS <name>...]): sets Boost_FOUND. Keel's own build and find_package(keel) search alike, so that a
# program finds the Boost that Keel has found, whatever the policies of its project.
macro(keel_find_boost)
  find_package(Boost 1.81 QUIET CONFIG ${ARGN})
  if(NOT Boost_FOUND)  # only the deprecated FindBoost finds headers that come without files for CMake
    cmake_policy(PUSH)
    cmake_policy(SET CMP0167 OLD)
    find_package(Boost 1.81 QUIET ${ARGN})
    cmake_policy(POP)
  endif()
endmacro()
