# The programs of each release, built against the installed tree and run. The tests take the release's files from git.
# <release>/programs/ is ours, and uses what has changed since. So is a sitecustomize.py, which seeds a test that would fail
# by chance.
#
# The examples take minutes to compile and differ little from today's. So a run has the first example of 0.1.0 and one other,
# which KEEL_SEED_BASE selects. KEEL_ALL_EXAMPLES=1 in the environment runs them all.
set(releases "${CMAKE_CURRENT_LIST_DIR}")
set(release_trees "${PROJECT_BINARY_DIR}/releases")
set(release_examples)
set(releases_with_c)

# keel_release(<version> COMMIT <hash> PATHS <of that commit>...): defines `with_<version>`, which goes before a command that
# needs these files in ${release_trees}/<version>/source. ./dev reads the commits from the calls below.
function(keel_release version)
  cmake_parse_arguments(ARG "" "COMMIT" "PATHS" ${ARGN})
  set(with_${version} "${releases}/from-git" ${version} ${ARG_COMMIT} "${release_trees}/${version}/source" ${ARG_PATHS} --
      PARENT_SCOPE)
  if("python/keel" IN_LIST ARG_PATHS)
    set(releases_with_c ${releases_with_c} ${version} PARENT_SCOPE)
  endif()
  list(FILTER ARG_PATHS INCLUDE REGEX "^examples/")
  list(FILTER ARG_PATHS EXCLUDE REGEX "^examples/(c|cpp17|python)$")  # the script `languages` runs these
  list(TRANSFORM ARG_PATHS REPLACE "^examples" ${version})
  set(release_examples ${release_examples} ${ARG_PATHS} PARENT_SCOPE)
endfunction()

# An example that an earlier release has unchanged is not repeated, unless `languages` runs it. Of the Python tests, a release
# has those of its new features, unless they import private names.
set(languages examples/c examples/cpp17 examples/python include/keel/keel.h include/keel/keel17.hpp python/keel
              tests/c/abi.txt tests/python/sole.py)
keel_release(0.1.0 COMMIT de97aa8209a8a8df6cd47d01e8bbbeaa8b814b3d PATHS examples/hello examples/planted)
keel_release(0.2.0 COMMIT a3d99b9a2557e830bdd64a21ac2b95c24244ecfa
             PATHS examples/bank examples/client examples/conformance examples/files examples/hello examples/simulator
                   examples/snapshots)
keel_release(0.3.0 COMMIT 045b4d5a9c2563ecf6cc4447ed47fa3ff26ac1a7
             PATHS examples/background examples/broker examples/client examples/hello examples/service examples/shards
                   examples/simulator ${languages} tests/python/calls_test.py)
keel_release(0.4.0 COMMIT f6889e5b8e052362eb1e72e8d1e167f4b2bb166f
             PATHS examples/background examples/bank examples/client examples/files examples/hello examples/recipes
                   examples/shards examples/snapshots examples/transports examples/tutorial examples/typed
                   ${languages} include/keel/recipes.h
                   tests/python/recipes_test.py tests/python/sqlite_test.py tests/python/typed_calls_test.py)
keel_release(0.5.0 COMMIT f1c5f53042478a5743d208ba26c4e08e17ecad48
             PATHS examples/background examples/broker examples/client examples/conformance examples/counter examples/files
                   examples/hello examples/recipes examples/shards examples/simulator examples/transports examples/tutorial
                   examples/typed ${languages} include/keel/recipes.h
                   tests/python/for_life_test.py tests/python/forked_client_test.py tests/python/host_name_test.py
                   tests/python/options_test.py tests/python/releases_test.py tests/python/testing_test.py
                   tests/python/typed_method_names_test.py)

# keel_release_project(<release> <name> <source folder> <command to run it through>...)
function(keel_release_project release project folder)
  set(name release_${release}_${project})
  add_test(NAME ${name}
           COMMAND ${ARGN}
                   ${CMAKE_CTEST_COMMAND} --build-and-test "${folder}" "${release_trees}/${release}/build/${project}"
                   --build-generator ${CMAKE_GENERATOR} --build-options ${quicker_examples}
                   -DCMAKE_PREFIX_PATH=${prefix} -DCMAKE_CXX_COMPILER=${CMAKE_CXX_COMPILER} -DCMAKE_BUILD_TYPE=None
                   -DCMAKE_CXX_FLAGS=-Werror -DKEEL_SOURCE=${PROJECT_SOURCE_DIR} --no-warn-unused-cli
                   --test-command ${CMAKE_CTEST_COMMAND} --output-on-failure --no-tests=error)
  # An example has the same ports in every release.
  set_tests_properties(${name} PROPERTIES FIXTURES_REQUIRED install_tree FIXTURES_SETUP ${name} SKIP_RETURN_CODE 77
                                          ENVIRONMENT PYTHONDONTWRITEBYTECODE=1 RESOURCE_LOCK ports_of_${project}
                                          TIMEOUT 300 COST 8)
  if(project STREQUAL "tutorial")  # the install tree has neither keelctl nor the Python package
    set_property(TEST ${name} PROPERTY ENVIRONMENT_MODIFICATION
                 "PATH=path_list_prepend:$<TARGET_FILE_DIR:keelctl>" "KEEL_LIBRARY=set:$<TARGET_FILE:keel_c>"
                 "PYTHONPATH=set:${PROJECT_SOURCE_DIR}/python")
  endif()
endfunction()

file(GLOB ours RELATIVE "${releases}" CONFIGURE_DEPENDS "${releases}/*/programs/CMakeLists.txt")
list(TRANSFORM ours REPLACE "/.*" "")
foreach(release IN LISTS ours)
  keel_release_project(${release} programs "${releases}/${release}/programs")
endforeach()

if(NOT KEEL_WITH_SQLITE)
  list(FILTER release_examples EXCLUDE REGEX "/bank$")
endif()
if(NOT KEEL_WITH_ROCKSDB)
  list(REMOVE_ITEM release_examples 0.4.0/shards 0.5.0/shards)
endif()
if(NOT TARGET keelctl)
  list(FILTER release_examples EXCLUDE REGEX "/tutorial$")
endif()
set(in_turn ${release_examples})
list(REMOVE_ITEM in_turn 0.1.0/hello)
list(LENGTH in_turn turns)
foreach(pair IN LISTS release_examples)
  list(FIND in_turn ${pair} turn)
  cmake_path(GET pair PARENT_PATH release)
  cmake_path(GET pair FILENAME example)
  keel_release_project(${release} ${example} "${release_trees}/${release}/source/examples/${example}"
                       ${with_${release}} "${releases}/in-turn" ${turn} ${turns})
endforeach()

# A program in C or Python can be older than the library in three ways. A run has one way of one release.
set(in_turn)
foreach(release IN LISTS releases_with_c)
  list(APPEND in_turn ${release}/binaries ${release}/python_programs ${release}/python_package)
  add_test(NAME release_${release}_abi COMMAND ${with_${release}} /usr/bin/python3 -B "${releases}/abi_test.py"
                                               "${release_trees}/${release}/source/tests/c/abi.txt")
  set_tests_properties(release_${release}_abi PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 60)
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
  add_test(NAME release_${release}_${way}
           COMMAND ${with_${release}} "${releases}/in-turn" ${turn} ${turns}
                   "${releases}/languages" ${way} "${release_trees}/${release}/source" "$<TARGET_FILE:keel_c>")
  set_tests_properties(release_${release}_${way} PROPERTIES SKIP_RETURN_CODE 77 RESOURCE_LOCK ports_of_${example}
                                                            TIMEOUT 300 COST 8)
endforeach()

add_test(NAME release_0.1.0_lost_disk COMMAND ${with_0.1.0} python3 -B "${releases}/0.1.0/lost_disk_test.py"
                                              "${release_trees}/0.1.0/build/hello/server")
set_tests_properties(release_0.1.0_lost_disk PROPERTIES FIXTURES_REQUIRED release_0.1.0_hello SKIP_RETURN_CODE 77
                                                        TIMEOUT 300)
