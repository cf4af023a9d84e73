#pragma once

#include <string_view>

namespace keel {

// page/admin.html, as it was when this was built.
extern const std::string_view admin_page;

}  // namespace keel
