# Defines keel::c: the shared library libkeel-c, with include/keel/keel.h and the C++17 header over it. It contains the static
# layers, and passes on neither their headers nor their C++ standard. It is not a layer: no other library links it.
set(keel_c_abi 1)  # the soname. It never changes, because keel.h only grows

file(GLOB sources CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/src/c/*.cpp")
add_library(keel_c SHARED ${sources})
add_library(keel::c ALIAS keel_c)
target_sources(keel_c PUBLIC FILE_SET HEADERS BASE_DIRS "${PROJECT_SOURCE_DIR}/include"
                             FILES "${PROJECT_SOURCE_DIR}/include/keel/keel.h" "${PROJECT_SOURCE_DIR}/include/keel/keel17.hpp"
                                   "${PROJECT_SOURCE_DIR}/include/keel/recipes.h")
target_include_directories(keel_c PRIVATE "${PROJECT_SOURCE_DIR}/src")
target_compile_definitions(keel_c PRIVATE KEEL_VERSION="${PROJECT_VERSION}")
target_link_libraries(keel_c PRIVATE keel_recipes_part fmt::fmt)
if(TARGET keel_sqlite)
  file(GLOB sources CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/src/c/sqlite/*.cpp")
  target_sources(keel_c PRIVATE ${sources})
  target_link_libraries(keel_c PRIVATE keel_sqlite)
  set_source_files_properties("${PROJECT_SOURCE_DIR}/src/c/no_sqlite.cpp" PROPERTIES HEADER_FILE_ONLY ON)
endif()
keel_precompile(keel_c server)

# nodelete: after dlclose, a thread that was left to close a replica or to look up a name may still run.
set(exports "${PROJECT_SOURCE_DIR}/src/c/exports.map")
target_link_options(keel_c PRIVATE "LINKER:--version-script=${exports}" LINKER:-z,nodelete)
if(NOT KEEL_SANITIZE)  # a sanitizer's functions come from the program
  target_link_options(keel_c PRIVATE LINKER:--no-undefined)
endif()
set_target_properties(keel_c PROPERTIES OUTPUT_NAME keel-c SOVERSION ${keel_c_abi} VERSION ${keel_c_abi}.${PROJECT_VERSION}
                                        DEFINE_SYMBOL "" LINK_DEPENDS "${exports}" INSTALL_RPATH "$ORIGIN")
if(NOT PROJECT_IS_TOP_LEVEL)
  set_target_properties(keel_c PROPERTIES EXCLUDE_FROM_ALL ON)
endif()
