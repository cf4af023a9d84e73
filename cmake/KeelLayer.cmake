# keel_layer(<name> FOLDERS <folders>... [WITHOUT <folders>...] [USES <layers below>...] [LINKS <targets>...])
#
# Defines the library keel_<name> (alias keel::<name>) from include/keel/<name>/ (or include/keel/<name>.hpp) and
# these FOLDERS of src/, but WITHOUT some of their subfolders. It is shared with BUILD_SHARED_LIBS.
# Within another project, it is built only if a target links it. Private headers are included as "<folder>/file.hpp".
function(keel_layer name)
  cmake_parse_arguments(ARG "" "" "FOLDERS;WITHOUT;USES;LINKS" ${ARGN})
  set(patterns ${ARG_FOLDERS})
  list(TRANSFORM patterns REPLACE ".+" "${PROJECT_SOURCE_DIR}/src/\\0/*.cpp")
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${patterns})
  foreach(folder IN LISTS ARG_WITHOUT)
    list(FILTER sources EXCLUDE REGEX "/src/${folder}/")
  endforeach()
  file(GLOB headers CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/include/keel/${name}/*.hpp"
       "${PROJECT_SOURCE_DIR}/include/keel/${name}.hpp")

  set(target keel_${name})
  list(TRANSFORM ARG_USES PREPEND keel_)
  add_library(${target} ${sources})
  target_include_directories(${target} PRIVATE "${PROJECT_SOURCE_DIR}/src")
  if(name MATCHES "^(base|raft|wire)$")
    keel_precompile(${target} std)
  elseif(name MATCHES "^(asio|client|replica|typed|recipes)$")
    keel_precompile(${target} server)
  else()
    keel_precompile(${target} port)
  endif()
  add_library(keel::${name} ALIAS ${target})

  target_sources(${target} PUBLIC FILE_SET HEADERS BASE_DIRS "${PROJECT_SOURCE_DIR}/include" FILES ${headers})
  target_compile_features(${target} PUBLIC cxx_std_23)
  target_link_libraries(${target} PUBLIC ${ARG_USES} ${ARG_LINKS})
  if(NOT name MATCHES "^(base|raft)$")
    target_link_libraries(${target} PRIVATE fmt::fmt)
  endif()
  set_target_properties(${target} PROPERTIES EXPORT_NAME ${name} VERSION ${PROJECT_VERSION}
                                             SOVERSION ${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR}
                                             INSTALL_RPATH "$ORIGIN")  # shared layers find each other under any prefix
  if(NOT PROJECT_IS_TOP_LEVEL)
    set_target_properties(${target} PROPERTIES EXCLUDE_FROM_ALL ON)
  endif()
  set_property(GLOBAL APPEND PROPERTY KEEL_LAYERS ${target})
endfunction()

# Defines keel::conformance: headers with test suites for users' own parts. They include GoogleTest, which users link.
function(keel_conformance)
  file(GLOB headers CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/include/keel/conformance/*.hpp")
  add_library(keel_conformance INTERFACE)
  add_library(keel::conformance ALIAS keel_conformance)
  set_target_properties(keel_conformance PROPERTIES EXPORT_NAME conformance)
  target_sources(keel_conformance INTERFACE FILE_SET HEADERS BASE_DIRS "${PROJECT_SOURCE_DIR}/include" FILES ${headers})
  target_link_libraries(keel_conformance INTERFACE keel_storage)
endfunction()

# keel_embed(<target> <header> <namespace> <folder> <constant>=<file>[+<file>...]...)
#
# Embeds the files of a page in a library, as string constants that the header declares.
function(keel_embed target header namespace folder)
  cmake_path(GET header PARENT_PATH place)
  set(embedded "${PROJECT_BINARY_DIR}/generated/${place}/page_files.cpp")
  set(script "${PROJECT_SOURCE_DIR}/cmake/KeelEmbed.cmake")
  file(GLOB files CONFIGURE_DEPENDS "${folder}/*")
  list(JOIN ARGN "," constants)
  add_custom_command(OUTPUT "${embedded}"
                     COMMAND ${CMAKE_COMMAND} "-DOUT=${embedded}" "-DFOLDER=${folder}" "-DHEADER=${header}"
                             "-DNAMESPACE=${namespace}" "-DCONSTANTS=${constants}" -P "${script}"
                     DEPENDS ${files} "${script}"
                     COMMENT "Embedding the page of ${target}" VERBATIM)
  target_sources(${target} PRIVATE "${embedded}")
  set_source_files_properties("${embedded}" PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)  # so clang-tidy needs no build
endfunction()

# Private settings of single layers.
function(keel_own_details)
  set(generated "${PROJECT_BINARY_DIR}/generated/include")
  configure_file("${PROJECT_SOURCE_DIR}/cmake/library_version.hpp.in" "${generated}/keel/base/library_version.hpp" @ONLY)
  target_sources(keel_base PUBLIC FILE_SET HEADERS BASE_DIRS "${generated}" FILES "${generated}/keel/base/library_version.hpp")
  target_include_directories(keel_wire PUBLIC $<BUILD_INTERFACE:${KEEL_XXHASH_INCLUDE}>)  # for src/core/wire/checksum.hpp
  if(CMAKE_SYSTEM_PROCESSOR MATCHES "^(x86_64|amd64|AMD64)$")
    set_source_files_properties("${PROJECT_SOURCE_DIR}/src/core/wire/checksum_avx2.cpp" PROPERTIES
                                COMPILE_OPTIONS -mavx2 SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
  endif()
  if(KEEL_WITH_ASIO)
    set_source_files_properties("${PROJECT_SOURCE_DIR}/src/server/admin/json_value.cpp" PROPERTIES
                                SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
    math(EXPR KEEL_BOOST_VERSION "${Boost_VERSION_MAJOR} * 100000 + ${Boost_VERSION_MINOR} * 100 + ${Boost_VERSION_PATCH}")
    configure_file("${PROJECT_SOURCE_DIR}/cmake/boost_version.hpp.in" "${generated}/keel/asio/boost_version.hpp" @ONLY)
    target_sources(keel_asio PUBLIC FILE_SET HEADERS BASE_DIRS "${generated}" FILES "${generated}/keel/asio/boost_version.hpp")
  endif()
  if(TARGET keel_trace)
    keel_embed(keel_trace sim/trace/page_files.hpp keel::sim "${PROJECT_SOURCE_DIR}/src/sim/trace/page"
               page_html=trace.html page_css=trace.css page_js=model.js+picture.js+page.js)
  endif()
  if(NOT KEEL_WITH_SIM)
    return()
  endif()

  get_target_property(sources keel_sim SOURCES)
  if(KEEL_WITH_ASIO)  # src/sim/operator/ runs whole replicas, and src/sim/groups/ whole hosts
    target_link_libraries(keel_sim PUBLIC keel_replica)
    target_compile_definitions(keel_sim PRIVATE KEEL_SIM_WITH_REPLICAS)
    # Two units in a unity build, so that a change to hosts compiles little else again.
    set_target_properties(keel_sim PROPERTIES UNITY_BUILD_MODE GROUP)
    set_source_files_properties(${sources} PROPERTIES UNITY_GROUP nodes)
    list(FILTER sources INCLUDE REGEX "/src/sim/groups/")
    set_source_files_properties(${sources} PROPERTIES UNITY_GROUP hosts)

    # The random runs of hosts are for keel-sim and the tests. No public header reaches them, so they are not installed.
    file(GLOB sources CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/src/sim/groups/random/*.cpp")
    add_library(keel_host_runs STATIC EXCLUDE_FROM_ALL ${sources})
    target_include_directories(keel_host_runs PRIVATE "${PROJECT_SOURCE_DIR}/src")
    target_link_libraries(keel_host_runs PUBLIC keel_sim PRIVATE fmt::fmt)
    keel_precompile(keel_host_runs port)
  else()
    list(FILTER sources EXCLUDE REGEX "/src/sim/(operator|groups)/")
    set_target_properties(keel_sim PROPERTIES SOURCES "${sources}")
  endif()
endfunction()
