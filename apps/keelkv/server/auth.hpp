#pragma once

#include <functional>
#include <string_view>

#include "keelkv/resp/resp_writer.hpp"

namespace keelkv {

class KvConnection;

// Checks a user's password and answers the current request, perhaps later; the connection's next requests wait for
// that. If the password is right, the connection becomes that user's, and `welcome` writes the reply. Failures are
// counted and logged without the password.
using Welcome = std::function<void(RespWriter& reply)>;
void sign_in(KvConnection& connection, std::string_view user, std::string_view password, Welcome welcome);

}  // namespace keelkv
