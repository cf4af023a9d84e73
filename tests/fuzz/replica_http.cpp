// Reads the input as the bytes of a connection to the admin port: at once, and byte by byte. Both must find the same requests.
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <vector>

#include "core/base/assert.hpp"
#include "replay/accepted.hpp"
#include "server/admin/http_request_reader.hpp"

namespace {

using namespace keel;

constexpr RequestReader::Limits limits{.header_bytes = 512, .body_bytes = 512};

std::string checked(const AdminRequest& request) {
  const std::string fields = request.target + '|' + request.host + '|' + request.origin + '|' + request.fetch_site +
                             '|' + request.content_type + '|' + request.authorization;
  KEEL_ASSERT(request.target.starts_with('/') || request.target == "*", "a target is a path");
  KEEL_ASSERT(fields.find_first_of(std::string_view("\r\n\0", 3)) == std::string::npos, "a field is one line");
  KEEL_ASSERT(request.host.find_first_of(" /@") == std::string::npos, "a host is only that");
  KEEL_ASSERT(fields.size() <= limits.header_bytes && request.body.size() <= limits.body_bytes, "the limits hold");
  return fields + '|' + request.body;
}

std::vector<std::string> requests_in(ByteView bytes, std::size_t piece) {
  std::vector<std::string> requests;
  net::Framer input;
  std::optional<RequestReader> reader(std::in_place, limits);
  while (true) {
    const RequestReader::Step step = reader->read(input);
    if (const auto* refusal = std::get_if<AdminAnswer>(&step)) {
      KEEL_ASSERT(refusal->status >= 400 && !reader->keeps_alive(), "a refusal ends the connection");
      return requests;
    }
    if (const auto* request = std::get_if<AdminRequest>(&step)) {
      requests.push_back(checked(*request));
      if (!reader->keeps_alive()) return requests;
      reader.emplace(limits);
      continue;
    }
    if (bytes.empty()) return requests;
    const std::size_t size = std::min(piece, bytes.size());
    std::memcpy(input.writable().data(), bytes.data(), size);
    input.commit(size);
    bytes = bytes.subspan(size);
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  // A longer line of a chunked body is refused only if it has to wait for its end.
  const ByteView bytes = std::as_bytes(std::span(data, std::min(size, limits.header_bytes + limits.body_bytes)));
  const std::vector<std::string> requests = requests_in(bytes, bytes.size());
  KEEL_ASSERT(requests == requests_in(bytes, 1), "how the bytes arrive does not matter");
  fuzz::was_accepted = !requests.empty();
  return 0;
}
