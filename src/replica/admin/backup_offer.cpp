// A backup through the admin port: the node's offer, and the client that copies it.
#include "replica/admin/backup_offer.hpp"

#include <fmt/format.h>

#include "keel/replica/admin_client.hpp"
#include "replica/admin/json_fields.hpp"
#include "replica/hex.hpp"
#include "replica/invitation.hpp"
#include "storage/snapshot/snapshot_format.hpp"

namespace keel {
namespace {

constexpr Duration longest_save = std::chrono::hours(6);  // a large state on a slow disk
constexpr Duration longest_piece = std::chrono::seconds(30);

class AdminBackupSource final : public BackupSource {
 public:
  AdminBackupSource(const AdminAddress& address, const BackupOptions& options) : address_(address), options_(options) {}

  Result<BackupInfo> begin() override {
    const auto timeout = std::chrono::ceil<std::chrono::milliseconds>(std::max(options_.timeout, Duration()));
    JsonObject request;
    request.add("local", options_.local).add("without_gate_data", options_.without_gate_data);
    const auto body = post("/backup", request.add("timeout_ms", timeout.count()), longest_save);
    if (!body) return std::unexpected(body.error());
    auto offer = parse_backup_offer(*body);
    if (offer) return offer;
    return at_node(offer.error().code == ErrorCode::wrong_version ? ErrorCode::wrong_version : ErrorCode::failed,
                   "unexpected reply: " + offer.error().message);
  }

  Result<std::vector<std::byte>> read(Index index, std::uint64_t offset) override {
    const auto body =
        post("/backup/part", JsonObject().add("index", index.value()).add("offset", offset), longest_piece);
    if (!body) return std::unexpected(body.error());
    const ByteView bytes = std::as_bytes(std::span(*body));
    return std::vector(bytes.begin(), bytes.end());
  }

 private:
  Result<std::string> post(std::string_view target, const JsonObject& request, Duration timeout) const {
    auto reply = ask_admin(address_, target, request.text(), timeout);
    if (!reply)
      return at_node(reply.error().code == ErrorCode::timed_out ? ErrorCode::timed_out : ErrorCode::io,
                     reply.error().message);
    if (reply->status == 200) return std::move(reply->body);
    if (reply->status == 401) return at_node(ErrorCode::failed, "this port requires its token (keelctl: --token-file)");
    if (reply->status == 404)
      return at_node(ErrorCode::unsupported,
                     "this port makes no backups: check the address; for keelkv 0.2, use keelctl backup --from");
    for (const ErrorCode code : {ErrorCode::not_found, ErrorCode::no_leader, ErrorCode::timed_out,
                                 ErrorCode::unsupported, ErrorCode::overloaded, ErrorCode::corrupt}) {
      if (is_refused_with(*reply, code)) return at_node(code, refusal_in(*reply));
    }
    return at_node(ErrorCode::failed, refusal_in(*reply));
  }

  [[nodiscard]] std::unexpected<Error> at_node(ErrorCode code, std::string_view what) const {
    return fail(code, fmt::format("{}:{}: {}", address_.host, address_.port, what));
  }

  const AdminAddress& address_;
  const BackupOptions& options_;
};

}  // namespace

std::string backup_offer_json(const BackupInfo& info) {
  const SnapshotInfo& snapshot = info.snapshot;
  SnapshotHead head{.identity = info.from, .info = snapshot, .part_bytes = max_part_bytes, .parts = {}};
  head.parts.resize((snapshot.bytes + max_part_bytes - 1) / max_part_bytes);  // the copy is checked as a whole
  return JsonObject()
      .add("index", snapshot.base.position.index.value())
      .add("term", snapshot.base.position.term.value())
      .add("bytes", snapshot.bytes)
      .add("description", hex_of(encode(head)))
      .text();
}

Result<BackupInfo> parse_backup_offer(std::string_view json) {
  const auto object = parse_object(json);
  if (!object) return std::unexpected(object.error());
  const boost::json::value* const field = object->if_contains("description");
  std::string hex;
  const auto bytes = field != nullptr && read_json(*field, hex) ? bytes_of_hex(hex) : std::nullopt;
  if (!bytes) return fail(ErrorCode::invalid, "expected the field 'description', in hex");
  auto head = decode_snapshot_head(*bytes);
  if (!head) return std::unexpected(head.error());
  if (head->info.base.genesis == nullptr || head->info.base.configuration == nullptr)
    return fail(ErrorCode::invalid, "the description names no cluster");
  return BackupInfo{std::move(head->info), head->identity};
}

Result<BackupInfo> back_up_through(const AdminAddress& address, const std::filesystem::path& path,
                                   const BackupOptions& options, const BackupProgress& progress) {
  AdminBackupSource source(address, options);
  return write_backup(source, path, progress);
}

}  // namespace keel
