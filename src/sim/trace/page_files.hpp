#pragma once

#include <string_view>

namespace keel::sim {

// The files of src/sim/trace/page/, embedded at build time.
extern const std::string_view page_html;
extern const std::string_view page_css;
extern const std::string_view page_js;

}  // namespace keel::sim
