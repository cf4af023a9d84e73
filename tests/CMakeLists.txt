# tests/unit/.../<name>/      -> unit_<name>      one layer or app at a time, in the folders of src/
# tests/scenario/             -> scenario         chosen messages in the simulator
# tests/sim/                  -> sim_tests        random runs in the simulator
# tests/process/              -> process_tests    real processes, two tests at a time
# tests/page/                 -> trace_page, admin_page, manual_page  pages in a headless Chromium
# tests/monitoring/           -> monitoring_<name>  HAProxy and promtool
# tests/fuzz/<name>.cpp       -> fuzz_<name>      replays the committed corpus; with KEEL_FUZZ also finds new inputs
# examples/<name>/            -> example_<name>   built from an install tree
# tests/c/, tests/python/     -> c_abi, python, languages  libkeel-c's ABI; the Python package; the examples of both
# tests/package/wheel_test.py -> python_wheel     the wheel, made from this build tree
# tests/install/              -> other_project    Keel as a part of another project; what each build compiles; ./dev
# tests/compile_errors/       -> compile_errors   what GCC and Clang say about slips in a typed machine
# tests/no_rtti/              -> no_rtti          a program that is compiled with -fno-rtti
# tests/release_name/         -> release_name     the default name of a release, with machines in shared objects
# tiers.cmake says which of these are the quick tier.
# tests/upgrade/old-examples  -> old_examples     the examples of the last release, compiled
# tests/lint/ and the rest of tests/upgrade/ are run by ./dev lint and ./dev upgrade-check.
option(KEEL_FUZZ "Link fuzz targets with libFuzzer, which needs Clang, instead of the corpus replayer" OFF)
include(GoogleTest)
get_property(layers GLOBAL PROPERTY KEEL_LAYERS)
get_property(apps GLOBAL PROPERTY KEEL_APPS)

set(patience 1)
set(sanitized)
set(with_scripts ON)  # the tests that are no programs of GoogleTest: examples, pages, Python and installations
if(KEEL_SANITIZE)
  set(with_scripts OFF)
  set(patience 5)
  set(sanitized KEEL_SANITIZED)
  list(FILTER apps EXCLUDE REGEX "^keel-(check|demo)$")  # they handle no foreign bytes
endif()
if(KEEL_SANITIZE AND KEEL_QUICK_BUILD)
  include(sanitizers.cmake)
endif()
if(KEEL_QUICK_BUILD AND NOT KEEL_SANITIZE MATCHES "thread")
  include(turns.cmake)
endif()
include(tiers.cmake)
foreach(app IN LISTS left_out_apps)
  list(REMOVE_ITEM apps ${app})
  set_target_properties(${app} app_${app} PROPERTIES EXCLUDE_FROM_ALL ON)
endforeach()

# keel_sources(<variable> <folder>): the sources in this folder of tests/ that are not left out.
function(keel_sources variable folder)
  file(GLOB found RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" CONFIGURE_DEPENDS "${folder}/*.cpp")
  list(FILTER found INCLUDE REGEX "^(${chosen_sources})")
  foreach(pattern IN LISTS left_out_sources)
    list(FILTER found EXCLUDE REGEX "^${pattern}")
  endforeach()
  list(TRANSFORM found PREPEND "${CMAKE_CURRENT_SOURCE_DIR}/")
  set(${variable} ${found} PARENT_SCOPE)
endfunction()

# keel_test(<target> FROM <sources> LINKS <targets> [PROPERTIES ...] [LANES <filter>...])
# A timeout only ends a test that hangs; no test measures itself by it. Of the tests that a lane's filter selects, only one
# runs at a time.
function(keel_test target)
  cmake_parse_arguments(ARG "" "" "FROM;LINKS;PROPERTIES;LANES" ${ARGN})
  keel_no_unity(${ARG_FROM})
  add_executable(${target} ${ARG_FROM})
  set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)  # also in the tree of the mutants
  target_include_directories(${target} PRIVATE support "${PROJECT_SOURCE_DIR}/src" "${PROJECT_SOURCE_DIR}/apps")
  target_compile_definitions(${target} PRIVATE KEEL_SOURCE_DIR="${PROJECT_SOURCE_DIR}" ${sanitized})
  target_link_libraries(${target} PRIVATE ${ARG_LINKS} keel_base GTest::gmock GTest::gtest_main fmt::fmt)
  if(KEEL_TEST_TIER STREQUAL "quick" OR target MATCHES "^(scenario|unit_(base|raft|wire|port|net|transport|node|jobs|storage|layers))$")
    keel_precompile(${target} test_node)
  else()
    keel_precompile(${target} test_server)
  endif()
  if(KEEL_SANITIZE MATCHES "address" AND KEEL_QUICK_BUILD)
    # The linker keeps the first copy of each inline function. That should be the optimized one.
    set(first base raft wire port node storage sim)
    list(TRANSFORM first REPLACE ".+" "$<TARGET_FILE:keel_\\0>")
    target_link_options(${target} PRIVATE LINKER:--whole-archive ${first} LINKER:--no-whole-archive)
    target_link_libraries(${target} PRIVATE keel_sim)
  endif()
  math(EXPR timeout "300 * ${patience}")
  if(NOT ARG_LANES)
    set(ARG_LANES "*")
  endif()
  list(LENGTH ARG_LANES lanes)
  foreach(lane IN LISTS ARG_LANES)
    set(lock)
    if(lanes GREATER 1)
      set(lock RESOURCE_LOCK "${target} ${lane}")
    endif()
    if(NOT lane MATCHES "-")
      string(APPEND lane "-")
    endif()
    string(JOIN ":" filter ${lane} ${left_out_tests})
    if(target IN_LIST run_as_one OR target IN_LIST run_in_part)
      add_test(NAME ${target} COMMAND ${target} --gtest_brief=1 --gtest_filter=${filter})
      set_tests_properties(${target} PROPERTIES TIMEOUT ${timeout} COST 20)
      if(target IN_LIST run_in_part)
        math(EXPR part "0$ENV{KEEL_SEED_BASE} % 8")
        set_tests_properties(${target} PROPERTIES ENVIRONMENT "GTEST_TOTAL_SHARDS=8;GTEST_SHARD_INDEX=${part}")
      endif()
      continue()
    endif()
    # Without "pretty" names, which contain spaces: ctest could not remember how long those tests take.
    gtest_discover_tests(${target} TEST_PREFIX ${target}. TEST_FILTER ${filter} DISCOVERY_MODE PRE_TEST DISCOVERY_TIMEOUT 60
                         NO_PRETTY_TYPES NO_PRETTY_VALUES
                         PROPERTIES TIMEOUT ${timeout} ${lock} ${ARG_PROPERTIES})
  endforeach()
endfunction()

# keel_process_tests(<as for keel_test>): defines process_tests, which runs the programs in `apps`.
function(keel_process_tests)
  # These mostly wait, so two run at a time, and others beside them. They start first, because they take longest.
  keel_test(process_tests ${ARGN} PROPERTIES COST 10 LANES "Keelkv*" "-Keelkv*")
  add_dependencies(process_tests ${apps})
  foreach(app IN LISTS apps)  # KEEL_APP_KEELKV, KEEL_APP_KEEL_SIM, ...: where each program is
    string(MAKE_C_IDENTIFIER ${app} macro)
    string(TOUPPER ${macro} macro)
    target_compile_definitions(process_tests PRIVATE KEEL_APP_${macro}="$<TARGET_FILE:${app}>")
  endforeach()
endfunction()

# keel_npm(<target> <folder with package-lock.json> <folder to install into>)
function(keel_npm target from to)
  find_program(KEEL_NPM npm REQUIRED)
  set(script "${PROJECT_SOURCE_DIR}/cmake/KeelNpm.cmake")
  add_custom_command(OUTPUT "${to}/installed"
                     COMMAND ${CMAKE_COMMAND} "-DNPM=${KEEL_NPM}" "-DFROM=${from}" "-DTO=${to}" -P "${script}"
                     DEPENDS "${from}/package.json" "${from}/package-lock.json" "${script}"
                     COMMENT "Installing npm's packages for ${target}" VERBATIM)
  add_custom_target(${target} ALL DEPENDS "${to}/installed")
endfunction()

# keel_target_of(<name> <variable>): that layer's or app's library; NOTFOUND if it is not built, empty if it is neither.
function(keel_target_of name variable)
  set(found)
  if(EXISTS "${PROJECT_SOURCE_DIR}/include/keel/${name}" OR EXISTS "${PROJECT_SOURCE_DIR}/include/keel/${name}.hpp" OR EXISTS "${PROJECT_SOURCE_DIR}/apps/${name}")
    set(found NOTFOUND)
  endif()
  foreach(candidate keel_${name} app_${name})
    if(TARGET ${candidate})
      set(found ${candidate})
    endif()
  endforeach()
  set(${variable} ${found} PARENT_SCOPE)
endfunction()

file(GLOB unit_folders RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" CONFIGURE_DEPENDS "unit/*" "unit/*/*")
list(FILTER unit_folders EXCLUDE REGEX "[.]")
foreach(folder IN LISTS unit_folders)
  cmake_path(GET folder FILENAME name)
  keel_sources(sources ${folder})
  keel_target_of(${name} links)
  if(name STREQUAL "net")  # a folder of two libraries
    set(links keel_asio)
  endif()
  if(name MATCHES "^(access|follow|history|log|saves|timers)$")  # whole replicas on simulated machines
    set(links keel_sim)
  endif()
  if(name STREQUAL "access" AND keel_has_tls)  # makes the certificates of other authorities
    list(APPEND links OpenSSL::Crypto)
  elseif(name STREQUAL "access")
    list(FILTER sources EXCLUDE REGEX "certificate_files_test|renewal_test")
  endif()
  if(name STREQUAL "access" AND TARGET app_keelkv)
    list(APPEND links app_keelkv)
  elseif(name STREQUAL "access")
    list(FILTER sources EXCLUDE REGEX "redis_port_test")
  endif()
  if(name MATCHES "^(groups|guarantees|start)$")  # whole hosts, likewise
    set(links keel_replica keel_sim)
  endif()
  if(name STREQUAL "start" AND KEEL_WITH_SQLITE AND KEEL_WITH_ROCKSDB AND KEEL_WITH_LMDB)
    list(APPEND links keel_sqlite keel_rocksdb keel_lmdb)
  elseif(name STREQUAL "start")
    list(FILTER sources EXCLUDE REGEX "/databases_test")
  endif()
  if(sources MATCHES "/guarantees/|/groups/virtual_random_")
    list(APPEND links keel_host_runs)
  endif()
  if(name STREQUAL "ranges")  # whole hosts, with a simulated database and with RocksDB
    set(links keel_replica keel_sim)
    if(KEEL_WITH_ROCKSDB)
      list(APPEND links keel_rocksdb)
    else()
      list(FILTER sources EXCLUDE REGEX "/rocksdb_")
    endif()
  endif()
  if(name STREQUAL "background")  # threads beside a replica's own
    set(links keel_replica keel_sim)
    if(KEEL_WITH_SQLITE AND KEEL_WITH_ROCKSDB)
      list(APPEND links keel_sqlite keel_rocksdb)
    else()
      list(FILTER sources EXCLUDE REGEX "[/_]stores_test")
    endif()
  endif()
  if(name STREQUAL "rollouts" AND KEEL_WITH_SQLITE)  # whole replicas on simulated machines, also with real databases
    set(links keel_sim keel_sqlite)
  elseif(name STREQUAL "rollouts")
    set(links NOTFOUND)
  endif()
  if(name STREQUAL "replays" AND TARGET keel_typed AND TARGET keel_sim)  # typed machines in random runs
    set(links keel_typed keel_sim)
  elseif(name STREQUAL "replays")
    set(links NOTFOUND)
  endif()
  if(name STREQUAL "calls" AND TARGET keel_typed AND TARGET keel_sim)  # a server's calls, on virtual time and on threads
    set(links keel_replica keel_typed keel_sim)
  elseif(name STREQUAL "calls")
    set(links NOTFOUND)
  endif()
  if(name STREQUAL "lite")  # a program of its own, so that no neighbour includes Asio
    set(links keel_replica)
  endif()
  if(name STREQUAL "descriptors")  # a program of its own, because it lowers the limit of open files
    set(links keel_replica)
    if(KEEL_WITH_ROCKSDB)
      list(APPEND links keel_rocksdb)
    else()
      list(FILTER sources EXCLUDE REGEX "/rocksdb_")
    endif()
  endif()
  if(name STREQUAL "fork")  # a program of its own, so that no neighbour has threads when it forks
    set(links keel_replica)
    if(KEEL_WITH_SQLITE)
      list(APPEND links keel_sqlite)
    else()
      list(FILTER sources EXCLUDE REGEX "/store_test")
    endif()
  endif()
  if(name STREQUAL "c")  # the shared library; certificates come from the other
    set(links keel_c keel_client)
  endif()
  if(name STREQUAL "backup")  # whole replicas, with every store
    set(links NOTFOUND)
    if(KEEL_WITH_SQLITE AND KEEL_WITH_ROCKSDB AND KEEL_WITH_LMDB)
      set(links keel_replica keel_sqlite keel_rocksdb keel_lmdb)
      if(TARGET app_keelctl)
        list(APPEND links app_keelctl)
      else()
        list(FILTER sources EXCLUDE REGEX "/databases_test")
      endif()
    endif()
  endif()
  if(sources AND NOT links STREQUAL "NOTFOUND")
    if(name STREQUAL "node")
      list(APPEND links keel_storage)  # for its stores in memory
    endif()
    if(name STREQUAL "typed")  # the node's fixtures and child_process.hpp use the same names
      set_source_files_properties(unit/typed/schema_releases_test.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
    endif()
    if(name STREQUAL "sqlite")  # likewise the node's fixtures and those of the stores
      set_source_files_properties(unit/stores/sqlite/sqlite_releases_test.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
    endif()
    if(name STREQUAL "keelkv")
      list(APPEND links keel_replica)  # keelkv itself links only a part of it
    endif()
    if(name STREQUAL "jobs")  # of the node, one at a time
      list(APPEND links keel_node keel_storage)
    endif()
    if(name MATCHES "^(storage|replica|recipes)$")
      list(APPEND links keel_sim)  # for its simulated disk or machines
    endif()
    if(name MATCHES "^(sqlite|rocksdb)$" AND TARGET keel_replica)
      list(APPEND links keel_replica)  # for backups
    endif()
    if(name STREQUAL "lmdb")
      list(APPEND links keel_node keel_transport)  # for a cluster on small logs
    endif()
    set(properties)
    # Thousands of handshakes in memory use OpenSSL's defaults, because a system may prefer a much slower key exchange. The tests
    # of real processes use the system's configuration.
    if(name STREQUAL "access")
      set(properties ENVIRONMENT OPENSSL_CONF=/dev/null)
    endif()
    keel_test(unit_${name} FROM ${sources} LINKS ${links} PROPERTIES ${properties})
  endif()
endforeach()

keel_sources(sources scenario)
if(sources)
  keel_test(scenario FROM ${sources} LINKS keel_sim)
endif()

if(KEEL_TEST_TIER STREQUAL "quick")
  keel_sources(sources sim)
  keel_test(sim_tests FROM ${sources} LINKS keel_sim PROPERTIES COST 5)
  target_compile_definitions(sim_tests PRIVATE KEEL_FEW_SEEDS)
  keel_sources(sources process)
  keel_process_tests(FROM ${sources} LINKS keel_client)
  return()
endif()

keel_sources(sources sim)
if(sources)
  set(links keel_sim)
  if(TARGET app_keelkv)  # its machine, in random runs
    list(APPEND links app_keelkv)
  else()
    list(FILTER sources EXCLUDE REGEX "/sim/keelkv_")
  endif()
  # The longest ones start early.
  keel_test(sim_tests FROM ${sources} LINKS ${links} keel_client PROPERTIES COST 5 ${sim_properties})
endif()

keel_sources(sources process)
if(KEEL_SANITIZE)
  list(FILTER sources EXCLUDE REGEX "/process/(keel_sim|keel_check|demo)_")
endif()
if(NOT TARGET keel-bench)
  list(FILTER sources EXCLUDE REGEX "/process/keel_bench_")
endif()
if(NOT (KEEL_WITH_SQLITE AND KEEL_WITH_ROCKSDB AND KEEL_WITH_LMDB))
  list(FILTER sources EXCLUDE REGEX "/process/store_power_")
endif()
if(NOT KEEL_WITH_ROCKSDB)
  list(FILTER sources EXCLUDE REGEX "/process/[a-z_]+_ranges_test")
endif()
if(sources AND apps)
  keel_process_tests(FROM ${sources} LINKS ${layers})

  # Stock Redis clients: hiredis is linked, those of npm are installed into the build tree.
  find_path(KEEL_HIREDIS_INCLUDE hiredis/hiredis.h REQUIRED)
  find_library(KEEL_HIREDIS hiredis REQUIRED)
  find_package(PkgConfig REQUIRED)
  pkg_check_modules(FUSE REQUIRED IMPORTED_TARGET fuse3)  # for a disk whose power is cut
  target_link_libraries(process_tests PRIVATE PkgConfig::FUSE)
  find_program(KEEL_NODE node REQUIRED)
  set(clients "${CMAKE_CURRENT_SOURCE_DIR}/process/clients")
  set(node_clients "${CMAKE_CURRENT_BINARY_DIR}/node-clients")
  keel_npm(node_clients "${clients}" "${node_clients}")
  set(node_libraries "${CMAKE_CURRENT_BINARY_DIR}/node-libraries")
  keel_npm(node_libraries "${CMAKE_CURRENT_SOURCE_DIR}/process/libraries" "${node_libraries}")
  add_dependencies(process_tests node_clients node_libraries)
  target_include_directories(process_tests SYSTEM PRIVATE "${KEEL_HIREDIS_INCLUDE}")
  target_link_libraries(process_tests PRIVATE "${KEEL_HIREDIS}")
  target_compile_definitions(process_tests PRIVATE KEEL_NODE="${KEEL_NODE}"
                                                   KEEL_NODE_LIBRARIES="${node_libraries}/node_modules"
                                                   KEEL_NODE_MODULES="${node_clients}/node_modules")
endif()

# The page of a trace, and its diagrams, in a headless Chromium.
if(TARGET keel-sim AND with_scripts)
  find_program(KEEL_NODE node REQUIRED)
  find_program(KEEL_CHROMIUM NAMES chromium chromium-browser REQUIRED)
  find_program(KEEL_CHROMEDRIVER chromedriver REQUIRED)
  add_test(NAME trace_page
           COMMAND "${KEEL_NODE}" "${CMAKE_CURRENT_SOURCE_DIR}/page/trace_page.mjs" "$<TARGET_FILE:keel-sim>"
                   "${KEEL_CHROMEDRIVER}" "${KEEL_CHROMIUM}" "${CMAKE_CURRENT_BINARY_DIR}/page")
  set(diagrams "${CMAKE_CURRENT_BINARY_DIR}/diagrams")
  keel_npm(trace_diagrams "${CMAKE_CURRENT_SOURCE_DIR}/page" "${diagrams}")
  set(scenarios)
  if(TARGET scenario)
    set(scenarios "$<TARGET_FILE:scenario>")
  endif()
  add_test(NAME trace_mermaid
           COMMAND "${KEEL_NODE}" "${CMAKE_CURRENT_SOURCE_DIR}/page/mermaid.mjs" "$<TARGET_FILE:keel-sim>"
                   "${KEEL_CHROMEDRIVER}" "${KEEL_CHROMIUM}"
                   "${diagrams}/node_modules/@mermaid-js/tiny/dist/mermaid.tiny.js" "${diagrams}" ${scenarios})
  set_tests_properties(trace_page trace_mermaid PROPERTIES TIMEOUT 300 COST 20)
endif()

# The page of the admin port, likewise.
if(TARGET keelkv AND with_scripts)
  find_program(KEEL_NODE node REQUIRED)
  find_program(KEEL_CHROMIUM NAMES chromium chromium-browser REQUIRED)
  find_program(KEEL_CHROMEDRIVER chromedriver REQUIRED)
  add_test(NAME admin_page
           COMMAND "${KEEL_NODE}" "${CMAKE_CURRENT_SOURCE_DIR}/page/admin_page.mjs" "$<TARGET_FILE:keelkv>"
                   "$<TARGET_FILE:upgrade_host>" "${KEEL_CHROMEDRIVER}" "${KEEL_CHROMIUM}"
                   "${CMAKE_CURRENT_BINARY_DIR}/page")
  set_tests_properties(admin_page PROPERTIES TIMEOUT 300 COST 25)
endif()

# The installed manual, likewise.
if(TARGET keelkv AND with_scripts)
  set(manual "${CMAKE_CURRENT_BINARY_DIR}/manual")
  add_test(NAME manual_links
           COMMAND python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/page/manual_links.py" "${PROJECT_SOURCE_DIR}" "${manual}")
  add_test(NAME manual_page COMMAND "${KEEL_NODE}" "${CMAKE_CURRENT_SOURCE_DIR}/page/manual.mjs" "${KEEL_CHROMEDRIVER}"
                                    "${KEEL_CHROMIUM}" "${manual}")
  set_tests_properties(manual_links PROPERTIES FIXTURES_SETUP manual TIMEOUT 300 COST 15)
  set_tests_properties(manual_page PROPERTIES FIXTURES_REQUIRED manual TIMEOUT 120)
endif()

# The admin port with the real HAProxy, and the metrics and alert rules with the real promtool.
if(TARGET keelkv AND with_scripts)
  find_program(KEEL_HAPROXY haproxy PATHS /usr/sbin REQUIRED)
  find_program(KEEL_PROMTOOL promtool REQUIRED)
  set(monitoring "${CMAKE_CURRENT_SOURCE_DIR}/monitoring")
  add_test(NAME monitoring_rules COMMAND "${KEEL_PROMTOOL}" test rules "${monitoring}/rules_test.yml")
  add_test(NAME monitoring_odd_metrics
           COMMAND sh -c "\"$0\" check metrics <\"$1\"" "${KEEL_PROMTOOL}" "${monitoring}/odd_metrics.txt")
  add_test(NAME monitoring_cluster
           COMMAND python3 -B "${monitoring}/check.py" "$<TARGET_FILE:keelkv>" "${KEEL_HAPROXY}" "${KEEL_PROMTOOL}"
                   "${PROJECT_SOURCE_DIR}/packaging/prometheus/keel.rules.yml")
  add_test(NAME monitoring_hosts
           COMMAND python3 -B "${monitoring}/hosts.py" "$<TARGET_FILE:upgrade_host>" "${KEEL_PROMTOOL}")
  set_tests_properties(monitoring_rules monitoring_odd_metrics monitoring_cluster monitoring_hosts PROPERTIES TIMEOUT 120)
endif()

# libFuzzer follows what these do with an input. The two lowest layers and the simulator are followed only in long runs,
# because the random tests would be slower.
if(KEEL_FUZZ)
  set(lowest)
  if(NOT KEEL_QUICK_BUILD)
    set(lowest keel_base keel_raft keel_sim)
  endif()
  foreach(target ${lowest} keel_wire keel_port keel_storage keel_sqlite keel_node keel_transport keel_asio keel_client
                 keel_group_part keel_hosts_part keel_host_files_part keel_tools_part app_common keelkv_protocol
                 keelkv_settings keelkv_flags app_keelkv keel_rocksdb)
    if(BUILD_SHARED_LIBS AND target MATCHES "_part$")
      set(target keel_replica)
    endif()
    if(TARGET ${target})
      target_compile_options(${target} PRIVATE -fsanitize-coverage=inline-8bit-counters,pc-table
                             $<$<NOT:$<BOOL:${KEEL_QUICK_BUILD}>>:-fsanitize-coverage=trace-cmp>)
    endif()
  endforeach()
endif()

# A target is named <layer or app>_<what> and links that layer or app; with any other name it links every layer.
add_library(fuzz_replay OBJECT EXCLUDE_FROM_ALL fuzz/replay/main.cpp)
keel_sources(sources fuzz)
foreach(source IN LISTS sources)
  cmake_path(GET source STEM name)
  string(REGEX REPLACE "_.*" "" owner ${name})
  keel_target_of(${owner} links)
  if(links STREQUAL "NOTFOUND")
    continue()
  elseif(NOT links)
    set(links ${layers})
  endif()
  add_executable(fuzz_${name} ${source})
  target_link_libraries(fuzz_${name} PRIVATE ${links} fmt::fmt)
  target_include_directories(fuzz_${name} PRIVATE support "${PROJECT_SOURCE_DIR}/src")
  keel_precompile(fuzz_${name} port)
  set(corpus "${CMAKE_CURRENT_SOURCE_DIR}/fuzz/corpus/${name}")
  if(KEEL_FUZZ)
    target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
    set(grown "${PROJECT_BINARY_DIR}/corpus/${name}")  # after the replay, it looks for new inputs for a moment
    file(MAKE_DIRECTORY "${grown}")
    add_test(NAME fuzz_${name}.corpus
             COMMAND fuzz_${name} -max_total_time=1 -malloc_limit_mb=256 "${grown}" "${corpus}")
  else()
    target_link_libraries(fuzz_${name} PRIVATE fuzz_replay)
    add_test(NAME fuzz_${name}.corpus COMMAND fuzz_${name} "${corpus}")
  endif()
  set_tests_properties(fuzz_${name}.corpus PROPERTIES TIMEOUT 120)
endforeach()

include(install/examples.cmake)

if(TARGET keel_replica)  # for ./dev upgrade-check and monitoring_hosts
  add_executable(upgrade_host upgrade/host.cpp)
  if(NOT with_scripts)
    set_target_properties(upgrade_host PROPERTIES EXCLUDE_FROM_ALL ON)
  endif()
  target_include_directories(upgrade_host PRIVATE support)
  target_link_libraries(upgrade_host PRIVATE keel_replica fmt::fmt)
  keel_precompile(upgrade_host server)
endif()
if(TARGET keel_replica AND KEEL_WITH_ROCKSDB)  # for ./dev upgrade-check
  add_executable(upgrade_shop EXCLUDE_FROM_ALL upgrade/shop.cpp)
  target_link_libraries(upgrade_shop PRIVATE keel_replica keel_rocksdb)
endif()

if(with_scripts)
  add_test(NAME without_boost COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/install/without-boost" "${CMAKE_CXX_COMPILER}"
                                      "${PROJECT_SOURCE_DIR}/include" "${PROJECT_BINARY_DIR}/generated/include")
  find_program(KEEL_CLANG clang++-22)
  add_test(NAME compile_errors COMMAND /usr/bin/python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/compile_errors/check.py"
                                       "${PROJECT_SOURCE_DIR}/include" "${CMAKE_CXX_COMPILER}"
                                       "$<$<BOOL:${KEEL_CLANG}>:${PROJECT_SOURCE_DIR}/scripts/clang++>"
           COMMAND_EXPAND_LISTS)
  add_executable(no_rtti no_rtti/main.cpp)
  target_include_directories(no_rtti PRIVATE support)
  target_compile_options(no_rtti PRIVATE -fno-rtti)
  target_link_libraries(no_rtti PRIVATE keel_node keel_storage)
  add_test(NAME no_rtti COMMAND no_rtti)
  add_executable(release_name release_name/default_release_test.cpp)
  target_include_directories(release_name PRIVATE "${PROJECT_SOURCE_DIR}/src")
  target_link_libraries(release_name PRIVATE keel_port GTest::gtest_main ${CMAKE_DL_LIBS})
  target_compile_definitions(release_name PRIVATE KEEL_PLUGINS="$<TARGET_FILE_DIR:plugin_sha1_1>")
  foreach(id sha1 none)
    foreach(step 1 2)
      add_library(plugin_${id}_${step} MODULE release_name/plugin.cpp)
      target_include_directories(plugin_${id}_${step} PRIVATE "${PROJECT_SOURCE_DIR}/include")
      target_compile_features(plugin_${id}_${step} PRIVATE cxx_std_23)
      target_compile_definitions(plugin_${id}_${step} PRIVATE KEEL_STEP=${step})
      target_link_options(plugin_${id}_${step} PRIVATE LINKER:--build-id=${id})
      add_dependencies(release_name plugin_${id}_${step})
    endforeach()
  endforeach()
  add_test(NAME release_name COMMAND release_name)
  add_test(NAME draw_order COMMAND /usr/bin/python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/sim/draw_order.py" "${PROJECT_SOURCE_DIR}")
  foreach(script only_what_is_used dev_test)
    add_test(NAME ${script} COMMAND /usr/bin/python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/install/${script}.py")
  endforeach()
  if(TARGET keel-train)
    set_target_properties(keel-train PROPERTIES EXCLUDE_FROM_ALL OFF)
    add_test(NAME profile_test COMMAND /usr/bin/python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/install/profile_test.py")
    set_tests_properties(profile_test PROPERTIES TIMEOUT 300 COST 20
                         ENVIRONMENT "KEEL_TRAIN=$<TARGET_FILE:keel-train>;KEEL_KEELKV=$<TARGET_FILE:keelkv>")
  endif()
  add_test(NAME c_abi COMMAND /usr/bin/python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/c/abi.py" "$<TARGET_FILE:keel_c>")
  # Three tests, by the first letter of the file, so that each stays far below its timeout on a busy machine.
  set(python_discover /usr/bin/python3 -B -X dev -m unittest discover -s "${CMAKE_CURRENT_SOURCE_DIR}/python")
  add_test(NAME python_a_to_o COMMAND ${python_discover} -p "[a-o]*_test.py")
  add_test(NAME python_p_to_r COMMAND ${python_discover} -p "[p-r]*_test.py")
  add_test(NAME python_s_to_z COMMAND ${python_discover} -p "[!a-r]*_test.py")
  set(python_tests python_a_to_o python_p_to_r python_s_to_z)
  set_tests_properties(c_abi ${python_tests} PROPERTIES TIMEOUT 900 COST 60
                       ENVIRONMENT "KEEL_LIBRARY=$<TARGET_FILE:keel_c>;PYTHONPATH=${PROJECT_SOURCE_DIR}/python")
  if(KEEL_PYTHON_PRELOAD)  # gevent loads the system's libstdc++, which is too old for the code of a newer compiler
    set_property(TEST ${python_tests} APPEND PROPERTY ENVIRONMENT "LD_PRELOAD=${KEEL_PYTHON_PRELOAD}")
  endif()
  if(TARGET keelctl AND NOT BUILD_SHARED_LIBS)
    add_test(NAME python_wheel COMMAND /usr/bin/python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/package/wheel_test.py")
    set_tests_properties(python_wheel PROPERTIES TIMEOUT 300 COST 8 ENVIRONMENT "KEEL_BUILD_DIR=${PROJECT_BINARY_DIR}")
  endif()
elseif(KEEL_SANITIZE MATCHES "address")  # here the library is instrumented too
  add_test(NAME c_example COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/c/sanitized" "${PROJECT_SOURCE_DIR}" "${CMAKE_CXX_COMPILER}"
                                  "$<TARGET_FILE_DIR:keel_c>")
  set_tests_properties(c_example PROPERTIES TIMEOUT 600 COST 8)
endif()
