# apps/<name>/ with its folders -> executable <name>. All but main.cpp is the library app_<name>, so that tests can
# link it.
find_package(spdlog REQUIRED)
find_package(CLI11 REQUIRED)
find_path(KEEL_TOML_INCLUDE toml++/toml.h REQUIRED)
find_package(Boost 1.81 REQUIRED COMPONENTS json)
get_property(layers GLOBAL PROPERTY KEEL_LAYERS)

# Lua as compiled for C, where an error is a longjmp. The build for C++ would let scripts catch keelkv's exceptions.
set(keel_has_lua OFF)
if(KEEL_WITH_LUA)
  find_package(Lua 5.1.5 EXACT)
  find_library(KEEL_LUA_BITOP lua5.1-bitop)
  set(keel_has_lua ${LUA_FOUND})
  if(NOT KEEL_LUA_BITOP)
    set(keel_has_lua OFF)
  endif()
endif()
if(NOT keel_has_lua AND (KEEL_BUILD_TESTS OR (KEEL_WITH_LUA AND NOT KEEL_WITH_LUA STREQUAL "AUTO")))
  message(FATAL_ERROR "Scripts and the tests require Lua 5.1.5 and Lua BitOp (Debian: liblua5.1-0-dev lua-bitop-dev). "
                      "Install them, or build without: -DKEEL_WITH_LUA=OFF -DKEEL_BUILD_TESTS=OFF")
elseif(NOT keel_has_lua AND KEEL_WITH_LUA)
  message(WARNING "Lua 5.1.5 or Lua BitOp was not found (Debian: liblua5.1-0-dev lua-bitop-dev). keelkv will have no "
                  "scripts, and cannot join a cluster that has them.")
endif()

# What several programs share. They may also use the private headers of src/core/base.
file(GLOB sources CONFIGURE_DEPENDS "common/*.cpp")
add_library(app_common STATIC ${sources})
target_include_directories(app_common PUBLIC "${CMAKE_CURRENT_SOURCE_DIR}" "${PROJECT_SOURCE_DIR}/src")
target_link_libraries(app_common PUBLIC keel_base fmt::fmt CLI11::CLI11)
target_compile_options(app_common PRIVATE ${KEEL_COLD_OPTIONS})

# keelkv's protocol and flags, which keelctl and the demo use without the server.
file(GLOB client_sources CONFIGURE_DEPENDS "keelkv/config/*.cpp" "keelkv/resp/*.cpp" "keelkv/data/numbers.cpp")
add_library(keelkv_client STATIC ${client_sources})
target_compile_definitions(keelkv_client PRIVATE KEEL_VERSION="${PROJECT_VERSION}")
target_link_libraries(keelkv_client PUBLIC keel_client spdlog::spdlog app_common)
keel_precompile(keelkv_client asio)

file(GLOB mains CONFIGURE_DEPENDS "*/main.cpp")
foreach(main IN LISTS mains)
  cmake_path(GET main PARENT_PATH folder)
  cmake_path(GET folder FILENAME name)
  if(name STREQUAL "keel-bench" AND NOT (KEEL_BUILD_BENCH AND KEEL_WITH_SQLITE AND KEEL_WITH_ROCKSDB AND KEEL_WITH_LMDB))
    continue()
  endif()

  file(GLOB sources CONFIGURE_DEPENDS "${folder}/*.cpp" "${folder}/*/*.cpp")
  list(REMOVE_ITEM sources "${main}" ${client_sources})
  list(FILTER sources EXCLUDE REGEX "/keel-bench/(etcd|preload)/")  # separate libraries
  if(keel_has_lua)
    list(FILTER sources EXCLUDE REGEX "/keelkv/scripts/no_lua")
  else()
    list(FILTER sources EXCLUDE REGEX "/keelkv/scripts/lua_")
  endif()
  set(links ${layers})
  if(NOT name MATCHES "^keel-(sim|bench)$")
    list(REMOVE_ITEM links keel_sim)  # the other programs build without the simulator
  endif()
  if(NOT name STREQUAL "keel-bench")
    list(REMOVE_ITEM links keel_sqlite keel_rocksdb keel_lmdb)
  endif()
  if(name MATCHES "^(keelkv|keel-demo)$" AND TARGET keel_one_group)
    list(TRANSFORM links REPLACE keel_replica keel_one_group)
  endif()
  set(definitions)
  if(name STREQUAL "keel-sim" AND KEEL_WITH_SQLITE)  # its operator's runs draw the stores that were built
    list(APPEND links keel_sqlite)
    list(APPEND definitions KEEL_SIM_WITH_SQLITE)
  endif()
  if(name STREQUAL "keelctl" AND KEEL_WITH_SQLITE)  # to recover a node whose log is there
    list(APPEND links keel_sqlite)
    list(APPEND definitions KEELCTL_WITH_SQLITE)
  endif()
  if(name STREQUAL "keel-sim" AND KEEL_WITH_ROCKSDB)
    list(APPEND links keel_rocksdb)
    list(APPEND definitions KEEL_SIM_WITH_ROCKSDB)
  endif()
  list(APPEND links spdlog::spdlog app_common)
  if(name MATCHES "^keel(-bench|ctl)$")
    list(APPEND links Boost::json)  # to read JSON; everything writes it with keel/base/json.hpp
  endif()
  if(name STREQUAL "keel-bench")
    add_subdirectory(keel-bench/etcd)
    list(APPEND links bench_etcd app_keel-demo app_keelkv)  # it starts servers as the demo does
    list(APPEND links keel_c)
  endif()
  if(name MATCHES "^(keelkv|keelctl|keel-demo)$")
    list(PREPEND links keelkv_client)
  endif()
  add_executable(${name} ${main})
  target_compile_definitions(${name} PRIVATE KEEL_VERSION="${PROJECT_VERSION}")
  if(sources)
    keel_no_unity(${sources})
    add_library(app_${name} STATIC ${sources})
    target_include_directories(app_${name} PUBLIC "${CMAKE_CURRENT_SOURCE_DIR}")
    target_compile_definitions(app_${name} PRIVATE KEEL_VERSION="${PROJECT_VERSION}")
    target_compile_definitions(app_${name} PRIVATE ${definitions})
    target_link_libraries(app_${name} PUBLIC ${links})
    keel_precompile(app_${name} asio)
    set(links app_${name})
  endif()
  target_include_directories(${name} PRIVATE "${CMAKE_CURRENT_SOURCE_DIR}")
  target_link_libraries(${name} PRIVATE ${links})
  keel_precompile(${name} asio)
  install(TARGETS ${name} COMPONENT apps)
  set_property(GLOBAL APPEND PROPERTY KEEL_APPS ${name})
endforeach()

if(keel_has_lua)
  target_include_directories(app_keelkv SYSTEM PRIVATE ${LUA_INCLUDE_DIR})
  target_link_libraries(app_keelkv PRIVATE "${KEEL_LUA_BITOP}" ${LUA_LIBRARIES} ${CMAKE_DL_LIBS})
endif()

# keelctl mostly waits for servers and disks, so it is not worth optimizing fully.
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND NOT KEEL_QUICK_BUILD)
  target_compile_options(app_keelctl PRIVATE "$<$<CONFIG:Release>:-O1;${keel_light_options}>")
endif()
install(TARGETS keelctl COMPONENT keelctl EXCLUDE_FROM_ALL)  # the component apps has it too

# What an operator finds beside the program: the unit, a file of settings to begin with, and what they mean.
# The unit names the program by its whole path, and `cmake --install --prefix` may put it elsewhere than was configured.
install(CODE "
  cmake_path(ABSOLUTE_PATH CMAKE_INSTALL_PREFIX)
  cmake_path(APPEND bindir \"\${CMAKE_INSTALL_PREFIX}\" \"${CMAKE_INSTALL_BINDIR}\")
  cmake_path(APPEND docdir \"\${CMAKE_INSTALL_PREFIX}\" \"${CMAKE_INSTALL_DOCDIR}\")
  configure_file(\"${CMAKE_CURRENT_SOURCE_DIR}/keelkv/keelkv.service.in\"
                 \"${CMAKE_CURRENT_BINARY_DIR}/keelkv.service\" @ONLY)" COMPONENT apps)
install(FILES "${CMAKE_CURRENT_BINARY_DIR}/keelkv.service" DESTINATION lib/systemd/system COMPONENT apps)
install(FILES keelkv/keelkv.toml DESTINATION "${CMAKE_INSTALL_DOCDIR}" COMPONENT apps)
# The whole manual, because its pages link to each other.
install(DIRECTORY "${PROJECT_SOURCE_DIR}/docs/" DESTINATION "${CMAKE_INSTALL_DOCDIR}" COMPONENT apps
        FILES_MATCHING PATTERN "*.md" PATTERN "*.svg")

# Manual pages and completion for shells, which the programs print themselves.
function(keel_shell_support name)
  set(text "${CMAKE_CURRENT_BINARY_DIR}/${name}")
  install(CODE "
    foreach(what man bash zsh)
      execute_process(COMMAND \"$<TARGET_FILE:${name}>\" --generate \${what} OUTPUT_FILE \"${text}.\${what}\"
                      COMMAND_ERROR_IS_FATAL ANY)
    endforeach()" ${ARGN})
  install(FILES "${text}.man" DESTINATION "${CMAKE_INSTALL_MANDIR}/man1" RENAME ${name}.1 ${ARGN})
  install(FILES "${text}.bash" DESTINATION "${CMAKE_INSTALL_DATADIR}/bash-completion/completions" RENAME ${name}
          ${ARGN})
  install(FILES "${text}.zsh" DESTINATION "${CMAKE_INSTALL_DATADIR}/zsh/vendor-completions" RENAME _${name}
          ${ARGN})
endfunction()
if(NOT CMAKE_CROSSCOMPILING)
  keel_shell_support(keelkv COMPONENT apps)
  keel_shell_support(keelctl COMPONENT apps)
  keel_shell_support(keelctl COMPONENT keelctl EXCLUDE_FROM_ALL)
endif()

if(TARGET keel-bench AND NOT KEEL_SANITIZE)  # loaded into keelkv where its allocations are counted
  add_library(bench_allocations SHARED keel-bench/preload/allocations.cpp)
  set_target_properties(bench_allocations PROPERTIES LIBRARY_OUTPUT_DIRECTORY "$<TARGET_FILE_DIR:keel-bench>")
  add_dependencies(keel-bench bench_allocations)
  set_target_properties(keel-bench PROPERTIES INSTALL_RPATH "$ORIGIN/../${CMAKE_INSTALL_LIBDIR}")  # for libkeel-c
endif()
