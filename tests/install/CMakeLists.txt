# Another project: it contains Keel (with -DKEEL=<source folder>), or asks an installed Keel for a part that does not exist.
cmake_minimum_required(VERSION 4.4)
project(other LANGUAGES CXX)

if(KEEL)
  add_subdirectory("${KEEL}" keel)
  foreach(library keel typed recipes one_group one_group_recipes client sqlite)  # for only_what_is_used.py
    if(TARGET keel::${library})
      add_executable(with_${library} EXCLUDE_FROM_ALL "${KEEL}/examples/hello/main.cpp")
      target_link_libraries(with_${library} PRIVATE keel::${library})
    endif()
  endforeach()
else()
  find_package(keel 0.2 REQUIRED COMPONENTS raft nonsense)
endif()
