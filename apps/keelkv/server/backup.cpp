#include "keelkv/server/backup.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "keelkv/commands/command_table.hpp"
#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"
#include "keelkv/server/outcome.hpp"

namespace keelkv {

namespace {

constexpr std::uint64_t most_part = 1u << 20;

using Answer = std::move_only_function<void(std::string)>;

std::string error_reply(std::string_view text) {
  std::string out;
  RespWriter(out, RespVersion::resp2).error(text);
  return out;
}

std::string_view payload_text(const Payload& payload) {
  return {reinterpret_cast<const char*>(payload.bytes().data()), payload.size()};
}

std::string description(const SnapshotInfo& info, NodeId node, RespVersion version) {
  std::string out;
  RespWriter reply(out, version);
  reply.map(8);
  const auto number = [&](std::string_view name, std::uint64_t value) {
    reply.bulk(name);
    reply.integer(static_cast<std::int64_t>(value));
  };
  number("node", node.value());
  number("index", info.base.position.index.value());
  number("term", info.base.position.term.value());
  number("time-ms", static_cast<std::uint64_t>(info.base.time.time_since_epoch().count()));
  number("bytes", info.bytes);
  reply.bulk("checksum");
  reply.bulk(fmt::format("{:016x}", info.checksum));
  reply.bulk("genesis");
  reply.bulk(payload_text(encode(*info.base.genesis)));
  reply.bulk("configuration");
  reply.bulk(payload_text(encode(*info.base.configuration)));
  return out;
}

void save_for_backup(KvReplica& replica, RespVersion version, Answer answer) {
  const NodeId node = replica.status().raft.id;
  replica.save([&replica, node, version, answer = std::move(answer)](const Result<Index>& saved) mutable {
    if (!saved) return answer(error_reply(fmt::format("ERR no snapshot was saved: {}", saved.error().message)));
    const auto stored = replica.snapshots();
    const auto found =
        std::ranges::find(stored, *saved, [](const SnapshotInfo& info) { return info.base.position.index; });
    if (found == stored.end()) return answer(error_reply("NOSNAPSHOT a newer snapshot has replaced it; begin again"));
    answer(description(*found, node, version));
  });
}

}  // namespace

void begin_backup(KvConnection& connection, Args args, RespWriter& reply) {
  const bool is_local = args.size() == 3 && equal_ignoring_case(args[2], "local");
  if (args.size() > 2 && !is_local) return reply.error(errors::syntax);
  KvServer& server = connection.server();
  KvReplica& replica = server.replica();
  const RespVersion version = reply.version();
  if (is_local) return save_for_backup(replica, version, connection.reply_later());
  replica.read({.deadline = server.deadline()},
               [&replica, version, self = boost::intrusive_ptr(&connection),
                answer = connection.reply_later()](const Result<Index>& confirmed) mutable {
                 if (!confirmed) return answer(error_reply(read_failure(confirmed.error())));
                 if (const auto allowed = self->access().still_allows("keel|backup"); !allowed)
                   return answer(error_reply("NOPERM " + allowed.error().message));
                 save_for_backup(replica, version, std::move(answer));
               });
}

void read_backup(KvConnection& connection, Args args, RespWriter& reply) {
  const auto index = parse_integer(args[2]);
  const auto offset = parse_integer(args[3]);
  if (!index || *index < 0 || !offset || *offset < 0) return reply.error(errors::not_an_integer);
  KvServer& server = connection.server();
  // A longer reply than max-client-output would close the connection.
  const auto size = static_cast<std::size_t>(std::min(most_part, server.settings().max_client_output / 2));
  server.replica().read_snapshot(
      Index(static_cast<std::uint64_t>(*index)), static_cast<std::uint64_t>(*offset), size,
      [answer = connection.reply_later()](const Result<std::vector<std::byte>>& bytes) mutable {
        if (!bytes && bytes.error().code == ErrorCode::not_found)
          return answer(error_reply("NOSNAPSHOT newer snapshots have replaced this one; begin again"));
        if (!bytes) return answer(error_reply(fmt::format("ERR {}", bytes.error().message)));
        std::string out;
        RespWriter(out, RespVersion::resp2).bulk({reinterpret_cast<const char*>(bytes->data()), bytes->size()});
        answer(std::move(out));
      });
}

}  // namespace keelkv
