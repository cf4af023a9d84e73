#include "keel/storage/data_directory.hpp"

#include <optional>

#include <fmt/format.h>

#include "core/base/assert.hpp"
#include "core/base/byte_text.hpp"
#include "core/base/text.hpp"
#include "core/base/try.hpp"
#include "keel/raft/configuration.hpp"
#include "stores/storage/catalogue_group.hpp"
#include "stores/storage/fields.hpp"
#include "stores/storage/other_formats.hpp"
#include "stores/storage/wal/wal_errors.hpp"

namespace keel {
namespace {

constexpr std::uint32_t directory_format = 1;
// The file `identity` has two equal copies: u64 magic, u32 format, u32 size of the name, u64 cluster, group and node,
// the name, u64 incarnation (0 unless it is from 0.1 or one of its programs), zeros, u64 checksum (seed: the magic).
constexpr std::size_t copy_bytes = 512;
static_assert(max_name_bytes + 64 <= copy_bytes);

std::vector<std::byte> encode(const DirectoryIdentity& identity) {
  KEEL_ASSERT(identity.cluster_name.size() <= max_name_bytes, "a genesis with a longer name is rejected");
  std::vector<std::byte> bytes;
  FieldWriter out(bytes);
  out.put(identity_magic);
  out.put(directory_format);
  out.put(static_cast<std::uint32_t>(identity.cluster_name.size()));
  out.put(identity.cluster);
  out.put(identity.group);
  out.put(identity.node);
  out.bytes(as_bytes(identity.cluster_name));
  out.put(identity.incarnation);
  bytes.resize(copy_bytes - 8);
  out.checksum(identity_magic);
  bytes.resize(2 * copy_bytes);
  std::copy_n(bytes.begin(), copy_bytes, bytes.begin() + copy_bytes);
  return bytes;
}

// Nothing if the copy is damaged. Errors: `wrong_version`.
Result<std::optional<DirectoryIdentity>> decode_copy(ByteView bytes) {
  if (bytes.size() < copy_bytes || !checks_out(bytes.first(copy_bytes), identity_magic)) return std::nullopt;
  FieldReader in(bytes.first(copy_bytes - 8));
  if (in.take<std::uint64_t>() != identity_magic) return std::nullopt;
  if (const auto format = in.take<std::uint32_t>(); format != directory_format) {
    return fail(ErrorCode::wrong_version,
                fmt::format("the data directory has format {}, this build reads format {}: use a build that reads it",
                            format, directory_format));
  }
  const auto name_size = in.take<std::uint32_t>();
  DirectoryIdentity identity;
  identity.cluster = in.id<ClusterId>();
  identity.group = in.id<GroupId>();
  identity.node = in.id<NodeId>();
  const ByteView name = in.bytes(name_size);
  identity.incarnation = in.id<Incarnation>();
  if (!in.ok()) return std::nullopt;
  identity.cluster_name.assign(as_text(name));
  return identity;
}

// Nothing if there is no such file. A damaged copy is repaired from the other. Errors: `io`, `corrupt`,
// `wrong_version`.
Result<std::optional<DirectoryIdentity>> read_identity(Disk& disk) {
  auto file = disk.open(identity_file_name);
  if (!file && file.error().code == ErrorCode::not_found) return std::nullopt;
  if (!file) return std::unexpected(std::move(file.error()));
  KEEL_ASSIGN(const auto bytes, disk.read_now(**file, 0, 2 * copy_bytes));
  if (is_identity_of_0_1(bytes)) return needs_upgrade();
  std::optional<DirectoryIdentity> found;
  std::size_t intact = 0;
  for (std::size_t at = 0; at < bytes.size(); at += copy_bytes) {
    KEEL_ASSIGN(auto copy, decode_copy(ByteView(bytes).subspan(at)));
    if (!copy) continue;
    ++intact;
    found = std::move(copy);
  }
  if (!found) {
    const ByteView second = ByteView(bytes).subspan(std::min(copy_bytes, bytes.size()));
    if (auto known = check_claimed_format(bytes, second, identity_magic); !known)
      return wrong(identity_file_name, known.error());
    return fail(ErrorCode::corrupt,
                fmt::format("both copies in the file '{}' of the data directory are damaged: treat this node's data as "
                            "lost (docs/guide/troubleshooting.md)",
                            identity_file_name));
  }
  if (intact != 2) KEEL_TRY(assign_data_directory(disk, *found));
  return found;
}

Result<void> check(const DirectoryIdentity& found, const DirectoryIdentity& expected) {
  if (found.cluster_name != expected.cluster_name) {
    return fail(
        ErrorCode::wrong_cluster,
        fmt::format("the data directory belongs to cluster \"{}\", not to \"{}\": use another directory, or start "
                    "the node for the cluster it belongs to",
                    escape_controls(found.cluster_name), escape_controls(expected.cluster_name)));
  }
  if (found.node != expected.node) {
    return fail(ErrorCode::wrong_node,
                fmt::format("the data directory belongs to node {}, not to node {}: use another directory, or start it "
                            "with the id it belongs to",
                            found.node.value(), expected.node.value()));
  }
  if ((found.group == catalogue_group) != (expected.group == catalogue_group)) {
    const bool is_host = found.group == catalogue_group;
    return fail(ErrorCode::wrong_node,
                fmt::format("the data directory belongs to a keel::{}, not to a keel::{}: use another directory",
                            is_host ? "Host" : "Replica", is_host ? "Replica" : "Host"));
  }
  if (found.group != expected.group) {
    return fail(ErrorCode::wrong_node,
                fmt::format("the data directory belongs to group {}, not to group {}: use another directory",
                            found.group.value(), expected.group.value()));
  }
  return {};
}

}  // namespace

Result<DirectoryIdentity> read_data_directory(Disk& disk) {
  KEEL_TRY(disk.lock());
  KEEL_ASSIGN(auto found, read_identity(disk));
  if (found) return std::move(*found);
  KEEL_TRY(check_log_format(disk));
  return fail(ErrorCode::not_found, "not a data directory of Keel: it has no file 'identity'");
}

Result<DirectoryIdentity> open_data_directory(Disk& disk, const DirectoryIdentity& expected) {
  KEEL_TRY(disk.lock());
  KEEL_ASSIGN(auto found, read_identity(disk));
  if (found) {
    KEEL_TRY(check(*found, expected));
    return std::move(*found);
  }
  KEEL_ASSIGN(auto names, disk.list());
  if (!names.empty()) {
    KEEL_TRY(check_log_format(disk));
    return fail(
        ErrorCode::corrupt,
        fmt::format("the data directory has files ({}, ...) but no file 'identity': it is not a Keel data directory, "
                    "or that file was lost; use an empty directory",
                    names.front()));
  }
  KEEL_TRY(assign_data_directory(disk, expected));
  return expected;
}

Result<void> assign_data_directory(Disk& disk, const DirectoryIdentity& identity) {
  return disk.replace_now(identity_file_name, encode(identity));
}

}  // namespace keel
