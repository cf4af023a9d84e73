#include "stores/storage/wal/wal_errors.hpp"

#include <fmt/format.h>

namespace keel {

std::unexpected<Error> corrupt(std::string_view file, std::uint64_t offset, std::string_view what) {
  return fail(ErrorCode::corrupt, fmt::format("{} at byte {}: {}", file, offset, what));
}

std::unexpected<Error> wrong(std::string_view file, const Error& error) {
  return fail(error.code, fmt::format("{}: {}", file, error.message));
}

Result<void> check_owner(std::string_view file, const LogIdentity& found, const LogIdentity& expected) {
  if (found.cluster != expected.cluster) {
    return fail(ErrorCode::wrong_cluster,
                fmt::format("{} belongs to cluster {:016x}, not {:016x}: this is another cluster's data directory",
                            file, found.cluster.value(), expected.cluster.value()));
  }
  if (found.node != expected.node || found.group != expected.group) {
    return fail(
        ErrorCode::wrong_node,
        fmt::format("{} belongs to node {} (group {}), not {} (group {}): this is another node's data directory", file,
                    found.node.value(), found.group.value(), expected.node.value(), expected.group.value()));
  }
  return {};
}

}  // namespace keel
