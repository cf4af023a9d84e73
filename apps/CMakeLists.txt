# Each program names the libraries that it uses, so that building it compiles nothing else. Ninja starts with the targets that
# come first, so the longest ones do.

# keel_app_library(<target> <precompiled set> FROM <sources>... LINKS <targets>...). Programs may use Keel's private headers.
function(keel_app_library target set)
  cmake_parse_arguments(ARG "" "" "FROM;LINKS" ${ARGN})
  keel_no_unity(${ARG_FROM})
  add_library(${target} STATIC ${ARG_FROM})
  target_include_directories(${target} PUBLIC "${CMAKE_CURRENT_SOURCE_DIR}" "${PROJECT_SOURCE_DIR}/src")
  target_compile_definitions(${target} PRIVATE KEEL_VERSION="${PROJECT_VERSION}")
  target_link_libraries(${target} PUBLIC ${ARG_LINKS} fmt::fmt PRIVATE Boost::headers)
  keel_precompile(${target} ${set})
endfunction()

# keel_app(<name> <precompiled set> [WITHOUT <regex>] LINKS <targets>...)
#
# Defines the program <name> from that folder. All but main.cpp is the library app_<name>, so that tests can link it.
function(keel_app name set)
  cmake_parse_arguments(ARG "" "WITHOUT" "LINKS" ${ARGN})
  file(GLOB_RECURSE sources RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" CONFIGURE_DEPENDS "${name}/*.cpp")
  list(REMOVE_ITEM sources ${name}/main.cpp)
  if(ARG_WITHOUT)
    list(FILTER sources EXCLUDE REGEX "^${name}/(${ARG_WITHOUT})")
  endif()
  keel_app_library(app_${name} ${set} FROM ${sources} LINKS ${ARG_LINKS} app_common)
  add_executable(${name} ${name}/main.cpp)
  target_compile_definitions(${name} PRIVATE KEEL_VERSION="${PROJECT_VERSION}")
  target_link_libraries(${name} PRIVATE app_${name} Boost::headers)
  keel_precompile(${name} ${set})
  install(TARGETS ${name} COMPONENT apps)
  set_property(GLOBAL APPEND PROPERTY KEEL_APPS ${name})
endfunction()

# keel_app_store(<name> <store> <macro>): if that store is built, links it into the program and defines the macro.
function(keel_app_store name store macro)
  if(TARGET keel_${store})
    target_link_libraries(app_${name} PUBLIC keel_${store})
    target_compile_definitions(app_${name} PRIVATE ${macro})
  endif()
endfunction()

set(unused_scripts lua_)
if(keel_has_lua)
  set(unused_scripts no_lua)
endif()
keel_app(keelkv server WITHOUT "config/|resp/|data/numbers|scripts/${unused_scripts}"
         LINKS keelkv_protocol keel_group_part keel_trace keelkv_flags spdlog::spdlog)
if(keel_has_lua)
  target_include_directories(app_keelkv SYSTEM PRIVATE ${LUA_INCLUDE_DIR})
  target_link_libraries(app_keelkv PRIVATE "${KEEL_LUA_BITOP}" ${LUA_LIBRARIES} ${CMAKE_DL_LIBS})
endif()

# Boost.JSON only reads; everything writes JSON with src/core/base/json.hpp.
keel_app(keelctl tools LINKS keel_tools_part keelkv_protocol keelkv_settings Boost::json)
keel_app_store(keelctl sqlite KEELCTL_WITH_SQLITE)  # to recover a node whose log is there
keel_app_store(keelctl rocksdb KEELCTL_WITH_ROCKSDB)
keel_app_store(keelctl lmdb KEELCTL_WITH_LMDB)

# Python has no other store than SQLite, so the wheel's keelctl must not need the others' libraries. Its own stopped_store.cpp
# takes the place of the one in app_keelctl.
set_source_files_properties(keelctl/stopped_store.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
if(TARGET keel_rocksdb OR TARGET keel_lmdb)
  add_executable(wheel_keelctl keelctl/main.cpp keelctl/stopped_store.cpp)
  target_compile_definitions(wheel_keelctl PRIVATE KEEL_VERSION="${PROJECT_VERSION}" $<$<TARGET_EXISTS:keel_sqlite>:KEELCTL_WITH_SQLITE>)
  # If the linker saw the other stores, it could take a template's code from one of them, and then need its library.
  get_target_property(links app_keelctl INTERFACE_LINK_LIBRARIES)
  list(REMOVE_ITEM links keel_rocksdb keel_lmdb)
  target_link_libraries(wheel_keelctl PRIVATE $<TARGET_FILE:app_keelctl> ${links} Boost::headers)
  add_dependencies(wheel_keelctl app_keelctl)
  target_link_options(wheel_keelctl PRIVATE LINKER:--as-needed)
  keel_precompile(wheel_keelctl tools)
  set_target_properties(wheel_keelctl PROPERTIES OUTPUT_NAME keelctl RUNTIME_OUTPUT_DIRECTORY wheel)
  install(TARGETS wheel_keelctl COMPONENT wheel EXCLUDE_FROM_ALL)
else()
  add_custom_target(wheel_keelctl DEPENDS keelctl)
  install(TARGETS keelctl COMPONENT wheel EXCLUDE_FROM_ALL)
endif()

find_path(KEEL_CEREAL_INCLUDE cereal/cereal.hpp)
if(KEEL_BUILD_BENCH AND KEEL_WITH_SIM AND KEEL_WITH_SQLITE AND KEEL_WITH_ROCKSDB AND KEEL_WITH_LMDB
   AND KEEL_CEREAL_INCLUDE)
  add_subdirectory(keel-bench/etcd)
  keel_app(keel-bench server WITHOUT "etcd/|preload/"
           LINKS keel_sqlite keel_rocksdb keel_lmdb keel_sim keel_c keel_typed Boost::json bench_etcd app_keel-demo
                 app_keelkv)
  target_include_directories(app_keel-bench SYSTEM PRIVATE "${KEEL_CEREAL_INCLUDE}")
  find_path(KEEL_LIBRAFT_INCLUDE raft/uv.h)
  find_library(KEEL_LIBRAFT raft)
  find_library(KEEL_LIBUV uv)
  if(KEEL_LIBRAFT_INCLUDE AND KEEL_LIBRAFT AND KEEL_LIBUV)
    # A source with its own definitions stays out of the unity build, and so do the macros of these C headers.
    set_source_files_properties(keel-bench/libraft_member.cpp PROPERTIES COMPILE_DEFINITIONS KEEL_BENCH_LIBRAFT)
    target_include_directories(app_keel-bench SYSTEM PRIVATE "${KEEL_LIBRAFT_INCLUDE}")
    target_link_libraries(app_keel-bench PRIVATE "${KEEL_LIBRAFT}" "${KEEL_LIBUV}")
  endif()
endif()

if(KEEL_WITH_SIM)
  keel_app(keel-sim server LINKS keel_host_runs)
  keel_app_store(keel-sim sqlite KEEL_SIM_WITH_SQLITE)  # its operator's runs draw the stores that were built
  keel_app_store(keel-sim rocksdb KEEL_SIM_WITH_ROCKSDB)
endif()
keel_app(keel-check server LINKS keel_port)
keel_app(keel-demo server LINKS keelkv_protocol keelkv_settings)

# The other programs use keelkv's protocol and settings without its server, and without its flags and TOML.
file(GLOB sources RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" CONFIGURE_DEPENDS "keelkv/config/*.cpp")
set(flags ${sources})
list(FILTER flags INCLUDE REGEX "/(config_file|flags|token_credential|toml_text)[.]cpp$")
list(REMOVE_ITEM sources ${flags})
keel_app_library(keelkv_flags tools FROM ${flags} LINKS keelkv_settings)
target_include_directories(keelkv_flags SYSTEM PRIVATE "${KEEL_TOML_INCLUDE}")
keel_app_library(keelkv_settings tools FROM ${sources} LINKS keel_client app_common)
file(GLOB sources CONFIGURE_DEPENDS "keelkv/resp/*.cpp")
keel_app_library(keelkv_protocol server FROM ${sources} keelkv/data/numbers.cpp LINKS keel_client)

file(GLOB sources CONFIGURE_DEPENDS "common/*.cpp")
keel_app_library(app_common tools FROM ${sources} LINKS keel_base CLI11::CLI11)

# The training for a build with a profile, and the libraries that it runs. It is not installed.
file(GLOB sources CONFIGURE_DEPENDS "keel-train/*.cpp")
add_executable(keel-train EXCLUDE_FROM_ALL ${sources})
target_link_libraries(keel-train PRIVATE keel_hosts_part app_keel-demo Boost::headers)
keel_precompile(keel-train tools)
keel_profile(keel_base keel_raft keel_wire keel_port keel_node keel_storage keel_transport keel_asio keel_client keel_replica
             keel_group_part keel_host_files_part keel_hosts_part keelkv_protocol app_keelkv)

install(TARGETS keelctl COMPONENT keelctl EXCLUDE_FROM_ALL)  # the component apps has it too

# What an operator finds beside the program: the unit, a file of settings to begin with, and what they mean.
# The unit names the program by its whole path, and `cmake --install --prefix` may put it elsewhere than was configured.
install(CODE "
  cmake_path(ABSOLUTE_PATH CMAKE_INSTALL_PREFIX)
  cmake_path(APPEND bindir \"\${CMAKE_INSTALL_PREFIX}\" \"${CMAKE_INSTALL_BINDIR}\")
  cmake_path(APPEND docdir \"\${CMAKE_INSTALL_PREFIX}\" \"${CMAKE_INSTALL_DOCDIR}\")
  configure_file(\"${PROJECT_SOURCE_DIR}/packaging/systemd/keelkv.service.in\"
                 \"${CMAKE_CURRENT_BINARY_DIR}/keelkv.service\" @ONLY)" COMPONENT apps)
install(FILES "${CMAKE_CURRENT_BINARY_DIR}/keelkv.service" "${PROJECT_SOURCE_DIR}/packaging/systemd/keelkv-prepare.service"
        DESTINATION lib/systemd/system COMPONENT apps)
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
