#include "server/admin/backup_offer.hpp"

#include "core/base/json.hpp"
#include "core/base/try.hpp"
#include "server/admin/hex.hpp"
#include "server/admin/json_value.hpp"
#include "stores/storage/snapshot/snapshot_format.hpp"

namespace keel {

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
  KEEL_ASSIGN(const auto object, parse_object(json));
  const std::string* const hex = find_text(object, "description");
  const auto bytes = hex == nullptr ? std::nullopt : bytes_of_hex(*hex);
  if (!bytes) return fail(ErrorCode::invalid, "expected the field 'description', in hex");
  KEEL_ASSIGN(auto head, decode_snapshot_head(*bytes));
  if (head.info.base.genesis == nullptr || head.info.base.configuration == nullptr)
    return fail(ErrorCode::invalid, "the description names no cluster");
  return BackupInfo{std::move(head.info), head.identity};
}

}  // namespace keel
