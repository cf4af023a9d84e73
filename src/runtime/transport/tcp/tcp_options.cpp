#include "keel/transport/tcp_options.hpp"

#include <string>
#include <string_view>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "runtime/net/address.hpp"

namespace keel {

namespace {

using namespace std::chrono_literals;

std::unexpected<Error> bad(std::string_view option, const std::string& value, const std::string& allowed) {
  return fail(ErrorCode::invalid, fmt::format("{} is {}; it must be {}", option, value, allowed));
}

Result<void> validate(const wire::Hello& self) {
  if (self.node == nobody) return bad("self.node", "0", "1 or more");
  if (self.min_format > self.max_format) {
    return bad("self.min_format", std::to_string(self.min_format),
               fmt::format("at most self.max_format, which is {}", self.max_format));
  }
  const std::size_t texts = self.cluster_name.size() + self.member_data.size() + self.address.size();
  if (texts <= wire::max_hello_texts) return {};
  return bad("self.cluster_name with self.member_data", fmt::format("{} bytes", texts),
             fmt::format("at most {}", wire::max_hello_texts));
}

}  // namespace

Result<void> validate(const TcpOptions& options) {
  KEEL_TRY(validate(options.self));
  for (const auto& [node, address] : options.addresses) {
    if (const auto parsed = net::Address::parse(address); !parsed) {
      return fail(ErrorCode::invalid, fmt::format("node {}: {}", node.value(), parsed.error().message));
    }
  }
  if (options.max_queued_messages == 0) return bad("max_queued_messages", "0", "1 or more");
  if (options.max_queued_bytes == 0) return bad("max_queued_bytes", "0", "1 or more");
  if (options.max_connections == 0) return bad("max_connections", "0", "1 or more");
  if (options.silence_timeout < 1ms || options.silence_timeout > 1h) {
    return bad("silence_timeout", fmt::format("{} µs", options.silence_timeout.count() / 1000), "from 1 ms to 1 hour");
  }
  return {};
}

}  // namespace keel
