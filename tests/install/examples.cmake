# Tests that install this build tree, and build other projects against it.

# keel_example(<name> <folder> [THROUGH <command>...] [OPTIONS <for CMake>...]): builds against `prefix`, and runs its tests.
function(keel_example name folder)
  cmake_parse_arguments(ARG "" "" "THROUGH;OPTIONS" ${ARGN})
  if(NOT name MATCHES "^(counter|shards)$")  # these two are built exactly as a user builds them
    list(APPEND ARG_OPTIONS ${quicker_examples})
  endif()
  add_test(NAME example_${name}
           COMMAND ${ARG_THROUGH}
                   ${CMAKE_CTEST_COMMAND} --build-and-test "${folder}" "${PROJECT_BINARY_DIR}/examples/${name}"
                   --build-generator ${CMAKE_GENERATOR} --build-options ${ARG_OPTIONS}
                   -DCMAKE_PREFIX_PATH=${prefix} -DCMAKE_CXX_COMPILER=${CMAKE_CXX_COMPILER} -DCMAKE_BUILD_TYPE=None
                   --test-command ${CMAKE_CTEST_COMMAND} --output-on-failure --no-tests=error)
  set_tests_properties(example_${name} PROPERTIES FIXTURES_REQUIRED install_tree FIXTURES_SETUP example_${name}
                                                  RESOURCE_LOCK ports_of_${name} SKIP_RETURN_CODE 77 TIMEOUT 300 COST 8)
endfunction()

# Each example is a separate project that uses an installed Keel, as a user's project would.
file(GLOB examples CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/examples/*/CMakeLists.txt")
list(FILTER examples EXCLUDE REGEX "/examples/(c|cpp17)/CMakeLists.txt$")  # the test `languages` builds these
if(NOT KEEL_WITH_SQLITE)
  list(FILTER examples EXCLUDE REGEX "/bank/")
endif()
if(NOT KEEL_WITH_ROCKSDB)
  list(FILTER examples EXCLUDE REGEX "/examples/(copy|disk|shards)/")
endif()
# The compilers of ./dev newest do not see Debian's headers.
find_file(KEEL_HTTPLIB httplib.h PATHS ${CMAKE_CXX_IMPLICIT_INCLUDE_DIRECTORIES} NO_DEFAULT_PATH)
if(KEEL_HTTPLIB)
  # A target that is never built: it gives clang-tidy the example's flags.
  add_library(lint_http OBJECT EXCLUDE_FROM_ALL "${PROJECT_SOURCE_DIR}/examples/http/main.cpp")
  target_include_directories(lint_http PRIVATE "${PROJECT_SOURCE_DIR}/examples/http/release2")
  target_compile_definitions(lint_http PRIVATE RELEASE=2)
  target_link_libraries(lint_http PRIVATE keel_typed)
else()
  list(FILTER examples EXCLUDE REGEX "/examples/http/")
endif()
if(NOT TARGET keelctl)
  list(FILTER examples EXCLUDE REGEX "/examples/tutorial/")
endif()
if(examples AND with_scripts)
  set(prefix "${PROJECT_BINARY_DIR}/install-tree")
  add_test(NAME install_tree
           COMMAND ${CMAKE_COMMAND} --install "${PROJECT_BINARY_DIR}" --component dev --prefix "${prefix}")
  set_tests_properties(install_tree PROPERTIES FIXTURES_SETUP install_tree TIMEOUT 60)
  set(quicker_examples -DCMAKE_CXX_SCAN_FOR_MODULES=OFF)
  if(KEEL_MOLD)
    list(APPEND quicker_examples -DCMAKE_EXE_LINKER_FLAGS_NONE=-fuse-ld=mold)
  endif()
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    set(launcher "${CMAKE_CURRENT_LIST_DIR}/with-precompiled" "${PROJECT_BINARY_DIR}/examples/precompiled")
    add_test(NAME install_tree_headers
             COMMAND ${launcher} --make "${CMAKE_CXX_COMPILER}" -std=gnu++23 -isystem "${prefix}/include")
    set_tests_properties(install_tree_headers PROPERTIES FIXTURES_SETUP install_tree DEPENDS install_tree TIMEOUT 300)
    list(JOIN launcher "$<SEMICOLON>" launcher)
    list(APPEND quicker_examples "-DCMAKE_CXX_COMPILER_LAUNCHER=${launcher}")
  endif()
  add_test(NAME pkg_config
           COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/install/with-pkg-config" "${CMAKE_CXX_COMPILER}" "${prefix}" keel
                   "${PROJECT_BINARY_DIR}/examples/hello")
  set_tests_properties(pkg_config PROPERTIES FIXTURES_REQUIRED example_hello TIMEOUT 300)
  if(KEEL_WITH_SQLITE)
    add_test(NAME pkg_config_sqlite
             COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/install/with-pkg-config" "${CMAKE_CXX_COMPILER}" "${prefix}" keel-sqlite
                     "${PROJECT_BINARY_DIR}/examples/bank")
    set_tests_properties(pkg_config_sqlite PROPERTIES FIXTURES_REQUIRED example_bank TIMEOUT 300)
    add_test(NAME own_sqlite
             COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/install/own_sqlite/check" "${PROJECT_BINARY_DIR}/own-sqlite" "${prefix}")
    set_tests_properties(own_sqlite PROPERTIES FIXTURES_REQUIRED install_tree TIMEOUT 300)
  endif()
  include(install/transports.cmake)
  list(FILTER examples EXCLUDE REGEX "/examples/transports/")
  foreach(example IN LISTS examples)
    cmake_path(GET example PARENT_PATH folder)
    cmake_path(GET folder FILENAME name)
    keel_example(${name} "${folder}")
  endforeach()
  if(TARGET keelctl)  # the install tree has neither it nor the Python package
    set_property(TEST example_tutorial PROPERTY ENVIRONMENT_MODIFICATION
                 "PATH=path_list_prepend:$<TARGET_FILE_DIR:keelctl>" "KEEL_LIBRARY=set:$<TARGET_FILE:keel_c>"
                 "PYTHONPATH=set:${PROJECT_SOURCE_DIR}/python")
  endif()
  add_test(NAME languages COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/c/languages" "${PROJECT_SOURCE_DIR}" "${prefix}"
                                  "${PROJECT_BINARY_DIR}/examples/hello/counter")
  set_tests_properties(languages PROPERTIES FIXTURES_REQUIRED example_hello TIMEOUT 600 COST 8)
  set_property(TEST languages APPEND PROPERTY RESOURCE_LOCK ports_of_hello)
  if(KEEL_HTTPLIB AND KEEL_WITH_ROCKSDB)
    add_test(NAME old_examples COMMAND "${in_turn}" 0 2 "${CMAKE_CURRENT_SOURCE_DIR}/upgrade/old-examples" "${CMAKE_CXX_COMPILER}"
                                       "${prefix}")
    set_tests_properties(old_examples PROPERTIES FIXTURES_REQUIRED install_tree SKIP_RETURN_CODE 77 TIMEOUT 900 COST 20)
  endif()
  add_test(NAME package_version COMMAND ${CMAKE_COMMAND} "-DBUILD=${PROJECT_BINARY_DIR}" -DVERSION=${PROJECT_VERSION}
                                        -P "${CMAKE_CURRENT_SOURCE_DIR}/install/version.cmake")
  add_test(NAME other_project COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/install/check" "${PROJECT_SOURCE_DIR}"
                                      "${PROJECT_BINARY_DIR}/other-project" "${prefix}" "${CMAKE_CXX_COMPILER}")
  set_tests_properties(other_project PROPERTIES FIXTURES_REQUIRED install_tree TIMEOUT 300)
endif()
