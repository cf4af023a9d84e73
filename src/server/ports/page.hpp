#pragma once

#include <string_view>

namespace keel {

// The contents of page/admin.html, embedded at build time.
extern const std::string_view admin_page;

}  // namespace keel
