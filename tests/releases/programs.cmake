# Programs of each release, built against the installed tree and run. The files in <release>/examples/, include/, python/ and
# tests/ are that release's, byte for byte; an example that an earlier release has unchanged is not repeated, unless
# `languages` runs it. <release>/programs/ uses what has changed since. A sitecustomize.py is ours, and seeds a test that would
# fail by chance.
#
# The examples take minutes to compile and differ little from today's. So a run has the first example of 0.1.0 and one other,
# which KEEL_SEED_BASE selects. KEEL_ALL_EXAMPLES=1 in the environment runs them all.
set(releases "${CMAKE_CURRENT_LIST_DIR}")
file(GLOB always RELATIVE "${releases}" CONFIGURE_DEPENDS "${releases}/*/programs/CMakeLists.txt")
file(GLOB in_turn RELATIVE "${releases}" CONFIGURE_DEPENDS "${releases}/*/examples/*/CMakeLists.txt")
list(APPEND always 0.1.0/examples/hello/CMakeLists.txt)
list(REMOVE_ITEM in_turn ${always})
list(FILTER in_turn EXCLUDE REGEX "/examples/(c|cpp17)/")  # the script `languages` builds these
if(NOT KEEL_WITH_SQLITE)
  list(FILTER in_turn EXCLUDE REGEX "/bank/")
endif()
if(NOT KEEL_WITH_ROCKSDB)
  list(REMOVE_ITEM in_turn 0.4.0/examples/shards/CMakeLists.txt)
endif()
if(NOT TARGET keelctl)
  list(FILTER in_turn EXCLUDE REGEX "/tutorial/")
endif()

list(LENGTH in_turn turns)
foreach(project IN LISTS always in_turn)
  list(FIND in_turn ${project} turn)
  cmake_path(GET project PARENT_PATH folder)
  cmake_path(GET folder FILENAME example)  # has the same ports in every release
  string(REGEX REPLACE "/(examples/)?" "_" name "release_${folder}")
  add_test(NAME ${name}
           COMMAND "${releases}/in-turn" ${turn} ${turns}
                   ${CMAKE_CTEST_COMMAND} --build-and-test "${releases}/${folder}" "${PROJECT_BINARY_DIR}/releases/${folder}"
                   --build-generator ${CMAKE_GENERATOR} --build-options ${quicker_examples}
                   -DCMAKE_PREFIX_PATH=${prefix} -DCMAKE_CXX_COMPILER=${CMAKE_CXX_COMPILER} -DCMAKE_BUILD_TYPE=None
                   -DCMAKE_CXX_FLAGS=-Werror -DKEEL_SOURCE=${PROJECT_SOURCE_DIR} --no-warn-unused-cli
                   --test-command ${CMAKE_CTEST_COMMAND} --output-on-failure --no-tests=error)
  set_tests_properties(${name} PROPERTIES FIXTURES_REQUIRED install_tree FIXTURES_SETUP ${name} SKIP_RETURN_CODE 77
                                          ENVIRONMENT PYTHONDONTWRITEBYTECODE=1 RESOURCE_LOCK ports_of_${example}
                                          TIMEOUT 300 COST 8)
  if(example STREQUAL "tutorial")  # the install tree has neither keelctl nor the Python package
    set_property(TEST ${name} PROPERTY ENVIRONMENT_MODIFICATION
                 "PATH=path_list_prepend:$<TARGET_FILE_DIR:keelctl>" "KEEL_LIBRARY=set:$<TARGET_FILE:keel_c>"
                 "PYTHONPATH=set:${PROJECT_SOURCE_DIR}/python")
  endif()
endforeach()

# A program in C or Python can be older than the library in three ways. A run has one way of one release.
set(in_turn)
foreach(release 0.3.0 0.4.0)
  list(APPEND in_turn ${release}/binaries ${release}/python_programs ${release}/python_package)
endforeach()
list(LENGTH in_turn turns)
foreach(pair IN LISTS in_turn)
  list(FIND in_turn ${pair} turn)
  cmake_path(GET pair PARENT_PATH release)
  cmake_path(GET pair FILENAME way)
  set(example reminders)
  if(way STREQUAL "binaries")
    set(example hello)
  endif()
  add_test(NAME release_${release}_${way} COMMAND "${releases}/in-turn" ${turn} ${turns} "${releases}/languages" ${way}
                                                  "${releases}/${release}" "$<TARGET_FILE:keel_c>")
  set_tests_properties(release_${release}_${way} PROPERTIES SKIP_RETURN_CODE 77 RESOURCE_LOCK ports_of_${example}
                                                            TIMEOUT 300 COST 8)
endforeach()

add_test(NAME release_0.1.0_lost_disk COMMAND python3 -B "${releases}/0.1.0/lost_disk_test.py"
                                              "${PROJECT_BINARY_DIR}/releases/0.1.0/examples/hello/server")
set_tests_properties(release_0.1.0_lost_disk PROPERTIES FIXTURES_REQUIRED release_0.1.0_hello TIMEOUT 300)
