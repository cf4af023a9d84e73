#pragma once

#if __cplusplus <= 202002L
#error "Keel needs C++23: GCC 12 or Clang 19, with -std=c++23"
#include <see_the_error_above>  // stops the compiler, which would report hundreds of errors more
#endif

// Semantic versioning; see CHANGELOG.md.
#define KEEL_VERSION_MAJOR 0
#define KEEL_VERSION_MINOR 7
#define KEEL_VERSION_PATCH 0
