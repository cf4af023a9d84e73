# Compiler settings for all targets: standard, warnings, sanitizers, ccache, linker, precompiled headers.

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # Keel has no modules, and scanning would prevent unity builds
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)

# Inlines small functions and little else. With -O1, this compiles as fast as -O0, which has many more functions to emit.
set(keel_light_options)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  set(keel_light_options -fno-inline-functions-called-once -fno-ipa-modref -fno-tree-pta -fno-tree-fre -fno-tree-dse
                         -fno-tree-dominator-opts -fno-tree-loop-optimize -fno-dse -fno-forward-propagate
                         -Wno-maybe-uninitialized)
endif()

if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
  # A project that has not asked for optimization is being tried out, and should not wait for it.
  if(NOT PROJECT_IS_TOP_LEVEL AND NOT CMAKE_CONFIGURATION_TYPES AND NOT CMAKE_CXX_FLAGS MATCHES "-O")
    add_compile_options(-O1 ${keel_light_options})
  endif()
endif()

# Inside another project Keel is built once and never edited. One translation unit per library then takes half the time, and a
# precompiled header would be used only once.
if(NOT PROJECT_IS_TOP_LEVEL AND NOT DEFINED CMAKE_UNITY_BUILD)
  set(CMAKE_UNITY_BUILD ON)
  set(CMAKE_UNITY_BUILD_BATCH_SIZE 0)
  set(CMAKE_DISABLE_PRECOMPILE_HEADERS ON)
endif()

# -fPIC also for static libraries, which users may link into a shared library. The second option avoids the cost of
# -fPIC.
add_compile_options(-fPIC -fno-semantic-interposition)

# A compiler that CI does not use may have new warnings, and these must not stop a user's build.
set(keel_werror ${KEEL_WERROR})
if(KEEL_WERROR STREQUAL "AUTO" AND NOT "${CMAKE_CXX_COMPILER_ID} ${CMAKE_CXX_COMPILER_VERSION}" MATCHES "^(GNU 16|Clang 22)[.]")
  set(keel_werror OFF)
endif()
# Another project cannot act on Keel's warnings, and looking for them takes a tenth of the time.
if(PROJECT_IS_TOP_LEVEL OR keel_werror)
  add_compile_options(-Wall -Wextra -Wconversion -Wno-sign-conversion $<$<BOOL:${keel_werror}>:-Werror>)
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # GCC reports these falsely in its own library headers after inlining.
  add_compile_options(-Wno-restrict -Wno-stringop-overflow -Wno-array-bounds -Wno-stringop-overread)
  if(CMAKE_UNITY_BUILD OR KEEL_BUILD_TESTS)
    add_compile_options(-Wno-subobject-linkage)  # GCC takes the sources included in a unity file for headers
    add_compile_options(--param=ggc-min-heapsize=1048576)  # no garbage collection in the compiler below 1 GiB
  endif()
  if(KEEL_SANITIZE OR NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
    # False positives with std::variant and std::expected in instrumented or fully optimized code.
    add_compile_options(-Wno-maybe-uninitialized)
  endif()
endif()

# With -Og, GCC cannot inline what xxHash 0.8.1 demands, and no macro tells the code of that option.
get_directory_property(inherited_options COMPILE_OPTIONS)
foreach(config IN LISTS CMAKE_BUILD_TYPE CMAKE_CONFIGURATION_TYPES)
  string(TOUPPER "${config}" config)
  if("${CMAKE_CXX_FLAGS} ${CMAKE_CXX_FLAGS_${config}} ${inherited_options}" MATCHES "-Og")
    add_compile_definitions($<$<CONFIG:${config}>:XXH_NO_INLINE_HINTS=1>)
  endif()
endforeach()

# keel_no_unity(<sources>...): excludes sources that replace operator new from unity builds, because GCC would inline
# the operators there and warn.
function(keel_no_unity)
  set(apart ${ARGN})
  list(FILTER apart INCLUDE REGEX "/allocations\\.cpp$")
  set_source_files_properties(${apart} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
endfunction()

if(KEEL_SANITIZE)
  add_compile_options(-fsanitize=${KEEL_SANITIZE} -fno-omit-frame-pointer -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${KEEL_SANITIZE})
endif()

# Tests run most code for much less time than it takes to optimize it. KEEL_COLD_OPTIONS are for that code.
set(KEEL_COLD_OPTIONS)
if(KEEL_QUICK_BUILD AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  set(KEEL_COLD_OPTIONS ${keel_light_options})
elseif(KEEL_QUICK_BUILD AND KEEL_SANITIZE)
  set(KEEL_COLD_OPTIONS -O0)
  add_compile_options(-g0)  # reports name functions; for lines, repeat the test without KEEL_QUICK_BUILD
  if(KEEL_SANITIZE MATCHES "address")
    # These add a check to every use of a pointer. ASan or a crash reports most of what they find.
    add_compile_options(-fno-sanitize=null,alignment,vptr,object-size,function,pointer-overflow)
    # Less machine code, generated as with -O0.
    add_compile_options(-fsanitize-address-outline-instrumentation "SHELL:-mllvm -fast-isel"
                        "SHELL:-mllvm -optimize-regalloc=0")
  endif()
endif()

if(PROJECT_IS_TOP_LEVEL)
  find_program(KEEL_CCACHE ccache)
  if(KEEL_CCACHE AND NOT CMAKE_DISABLE_PRECOMPILE_HEADERS)
    # ccache supports precompiled headers only with these settings.
    set(CMAKE_CXX_COMPILER_LAUNCHER
        env CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime ${KEEL_CCACHE})
    if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
      add_compile_options(-fpch-preprocess)
    else()
      add_compile_options("SHELL:-Xclang -fno-pch-timestamp")
    endif()
  endif()
  # Being installed is not enough: Debian 13's mold cannot read a linker script of GCC 16.
  include(CheckLinkerFlag)
  check_linker_flag(CXX -fuse-ld=mold KEEL_MOLD)
  if(KEEL_MOLD)
    add_link_options(-fuse-ld=mold)
  endif()
  set(CMAKE_RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/bin")
endif()

# CMake would mark all precompiled headers as system headers, which hides the warnings in Keel's own.
set(CMAKE_PCH_PROLOGUE "")

# keel_precompile(<target> <set>)
#
# Precompiles cmake/pch/<set>.hpp once and uses it for all targets that name the set. The set also decides how far the target
# is optimized, because GCC takes that from the precompiled header:
#   std, port            fully: the simulator spends its time there
#   server, test_...     with KEEL_COLD_OPTIONS
#   tools                as `server`, but lightly in a release too: flags, and tools that wait for disks and servers
function(keel_precompile target set)
  if(set STREQUAL "tools" AND CMAKE_BUILD_TYPE STREQUAL "Release")
    target_compile_options(${target} PRIVATE "$<$<CONFIG:Release>:-O1;${keel_light_options}>")
    return()  # too few units to pay for another precompiled header
  elseif(set STREQUAL "tools")
    set(set server)
  endif()
  set(options ${KEEL_COLD_OPTIONS})
  if(set MATCHES "^(std|port)$")
    set(options "")
  endif()
  target_compile_options(${target} PRIVATE ${options})
  if(CMAKE_DISABLE_PRECOMPILE_HEADERS)
    return()
  endif()
  if(NOT TARGET pch_${set})
    set(source "${PROJECT_BINARY_DIR}/pch/${set}.cpp")
    file(CONFIGURE OUTPUT "${source}" CONTENT "// Intentionally empty: this file only carries a precompiled header.\n")
    add_library(pch_${set} OBJECT EXCLUDE_FROM_ALL "${source}")
    target_include_directories(pch_${set} PRIVATE "${PROJECT_SOURCE_DIR}/include" "${PROJECT_BINARY_DIR}/generated/include")
    target_compile_options(pch_${set} PRIVATE ${options})
    if(set MATCHES "^test")
      target_link_libraries(pch_${set} PRIVATE fmt::fmt GTest::gmock)
    elseif(set STREQUAL "server")
      target_link_libraries(pch_${set} PRIVATE fmt::fmt Boost::headers)
    elseif(set STREQUAL "port")
      target_link_libraries(pch_${set} PRIVATE fmt::fmt)
    endif()
    target_precompile_headers(pch_${set} PRIVATE "${PROJECT_SOURCE_DIR}/cmake/pch/${set}.hpp")
  endif()
  target_precompile_headers(${target} REUSE_FROM pch_${set})
  # ccache preprocesses the header again, with the target's own folders.
  target_include_directories(${target} PRIVATE $<TARGET_PROPERTY:pch_${set},INCLUDE_DIRECTORIES>)
endfunction()
