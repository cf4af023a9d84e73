# Parts of keel::keel, keel::typed and keel::recipes, so that a program with one group does not wait for hosts to compile.
# tests/install/only_what_is_used.py checks which program reaches which part.

# keel_part(<name> <precompiled set> OF <layer> FOLDERS <folders>... LINKS <targets>...)
#
# Moves the layer's remaining sources in these FOLDERS of src/ into the static library keel_<name>_part. The layer
# still contains the same objects, so no part is installed. A shared layer cannot be divided: there a part is the whole layer.
function(keel_part name set)
  cmake_parse_arguments(ARG "" "OF" "FOLDERS;LINKS" ${ARGN})
  set(part keel_${name}_part)
  set(layer keel_${ARG_OF})
  get_target_property(rest ${layer} SOURCES)
  set(sources ${rest})
  list(JOIN ARG_FOLDERS "|" folders)
  list(FILTER sources INCLUDE REGEX "/(src|generated)/(${folders})/.*[.]cpp$")
  list(REMOVE_ITEM rest ${sources})
  if(BUILD_SHARED_LIBS)
    add_library(${part} ALIAS ${layer})
    set_target_properties(${layer} PROPERTIES UNITY_BUILD_MODE GROUP)
    foreach(source IN LISTS sources)
      get_source_file_property(earlier_part "${source}" UNITY_GROUP)
      if(NOT earlier_part)
        set_source_files_properties("${source}" PROPERTIES UNITY_GROUP ${name})
      endif()
    endforeach()
    return()
  endif()
  add_library(${part} STATIC EXCLUDE_FROM_ALL ${sources})
  target_include_directories(${part} PRIVATE "${PROJECT_SOURCE_DIR}/src")
  target_link_libraries(${part} PUBLIC ${ARG_LINKS} PRIVATE fmt::fmt)
  keel_precompile(${part} ${set})
  list(APPEND rest $<TARGET_OBJECTS:${part}>)
  set_target_properties(${layer} PROPERTIES SOURCES "${rest}")
  add_dependencies(${layer} ${part})
endfunction()

keel_embed(keel_replica server/ports/page.hpp keel "${PROJECT_SOURCE_DIR}/src/server/ports/page" admin_page=admin.html)

# keelctl reads the files of hosts and of release 0.1, but runs no host.
keel_part(host_files port OF replica FOLDERS hosts/log hosts/formats LINKS keel_group_part)
keel_part(tools tools OF replica FOLDERS hosts/offline server/upgrade LINKS keel_host_files_part)
keel_part(hosts server OF replica FOLDERS hosts LINKS keel_host_files_part)
keel_part(group server OF replica FOLDERS server LINKS keel_client)
keel_part(recipes server OF recipes FOLDERS recipes LINKS keel_group_part)
keel_part(typed server OF typed FOLDERS typed LINKS keel_group_part)

# keel_public_part(<name> <layers>...): defines keel::<name>, which links these layers without hosts. An installation has
# compiled everything already, so there it links them whole.
function(keel_public_part name)
  add_library(keel_${name} INTERFACE)
  add_library(keel::${name} ALIAS keel_${name})
  set_target_properties(keel_${name} PROPERTIES EXPORT_NAME ${name})
  foreach(layer IN LISTS ARGN)
    target_link_libraries(keel_${name} INTERFACE $<BUILD_INTERFACE:keel_${layer}_part> $<INSTALL_INTERFACE:keel::${layer}>)
  endforeach()
endfunction()
keel_public_part(one_group typed)
keel_public_part(one_group_recipes typed recipes)

# keel::keel has all that a usual program needs.
add_library(keel_keel INTERFACE)
add_library(keel::keel ALIAS keel_keel)
set_target_properties(keel_keel PROPERTIES EXPORT_NAME keel)
target_link_libraries(keel_keel INTERFACE keel_typed)
set(keel_interface_targets keel_keel keel_one_group keel_one_group_recipes)

# Programs include cereal through keel/typed.hpp. keelConfig.cmake does the same for an installation.
find_path(KEEL_CEREAL_INCLUDE cereal/cereal.hpp)
if(KEEL_CEREAL_INCLUDE)
  foreach(target keel_typed ${keel_interface_targets})
    target_include_directories(${target} SYSTEM INTERFACE $<BUILD_INTERFACE:${KEEL_CEREAL_INCLUDE}>)
  endforeach()
endif()
