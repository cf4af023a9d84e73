# Profile-guided optimization. `compile_with_profile` in ./dev builds one tree twice: with KEEL_PROFILE=RECORD for a run of
# keel-train, and then with USE. GCC keeps the counts of each object in a .gcda file beside it.

if(NOT KEEL_PROFILE MATCHES "^(OFF|RECORD|USE)$")
  message(FATAL_ERROR "invalid KEEL_PROFILE '${KEEL_PROFILE}': expected OFF, RECORD or USE")
elseif(KEEL_PROFILE AND NOT CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  message(FATAL_ERROR "A build with a profile requires GCC, but the compiler is ${CMAKE_CXX_COMPILER_ID}. "
                      "Delete ${PROJECT_BINARY_DIR} and set CXX=g++, or build without a profile.")
elseif(KEEL_PROFILE)
  set(CMAKE_DISABLE_PRECOMPILE_HEADERS ON)  # GCC would take its optimization options from the precompiled header
endif()
if(KEEL_PROFILE STREQUAL "RECORD")
  add_link_options(-fprofile-generate)
  install(CODE "message(FATAL_ERROR \"This build only records a profile, and cannot be installed.\")" ALL_COMPONENTS)
endif()

# keel_profile(<targets>...): names the libraries that the training runs. All others are compiled once, as without a profile.
function(keel_profile)
  set(options_RECORD -fprofile-generate -fprofile-update=prefer-atomic -w)  # GCC warns falsely about instrumented code
  # Code that the training did not reach is optimized as usual, not for size. Counts that do not add up, as after a longjmp,
  # are corrected. A profile that is missing or belongs to other sources stops the build.
  set(options_USE -fprofile-use -fprofile-partial-training -fprofile-correction -Werror=missing-profile
                  -Werror=coverage-mismatch)
  # A slow disk allows only a few thousand rounds, and the code of a round must still count as hot.
  list(APPEND options_USE --param=hot-bb-count-fraction=100000)
  list(APPEND options_USE -Wno-use-after-free)  # reported falsely for reference counts, after the further inlining
  foreach(target IN LISTS ARGN)
    get_target_property(whole_layer ${target} ALIASED_TARGET)
    if(NOT whole_layer)
      target_compile_options(${target} PRIVATE ${options_${KEEL_PROFILE}})
    endif()
  endforeach()
endfunction()
