#!/bin/sh
# Usage: comments.sh HEADER
# The headers have plain comments. This turns them into those that Doxygen reads, indents their examples as Markdown wants
# it, and hides details.
sed -E \
  -e '/clang-format o|^.. (NOLINT|----)/s|.*||' \
  -e '/^namespace (keel::)?detail/,/namespace (keel::)?detail$/s|.*||' \
  -e 's|detail::ForwardedHooks<(.*)>|\1|' \
  -e 's,^.(pragma once|define KEEL_KEEL_H),/// @file,' \
  -e 's|^( *)//( .*)?$|\1///\2|' \
  -e 's|///   ([^*])|///       \1|' \
  -e 's|([;,)}]) +// |\1  ///< |' "$1" |
  awk -f docs/site/overloads.awk
