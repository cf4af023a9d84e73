// KEEL: this node's own state, and backups. Only BACKUP asks another node, so that a demo or a test can inspect each
// replica.
#include <algorithm>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "keelkv/commands/command.hpp"
#include "keelkv/commands/command_table.hpp"
#include "keelkv/commands/typed_values.hpp"
#include "keelkv/server/info.hpp"
#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"
#include "keelkv/server/outcome.hpp"

namespace keelkv {
namespace {

// The part of a backup that a running node does; `keelctl backup` does the rest. The client first asks for a snapshot,
// then for its bytes, one piece after the other. The node keeps nothing for the client, so a backup that is abandoned
// costs nothing, and one piece at a time is in memory.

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

// KEEL BACKUP [LOCAL]: saves a snapshot and replies with a map that describes it. It includes every write that was
// acknowledged before, by any node; with LOCAL only what this node has applied, which needs no leader.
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
                 if (const auto allowed = self->still_allows("keel|backup"); !allowed)
                   return answer(error_reply("NOPERM " + allowed.error().message));
                 save_for_backup(replica, version, std::move(answer));
               });
}

// KEEL BACKUP-PART index offset: bytes of the snapshot at `index` from `offset` on; none at its end. The error
// NOSNAPSHOT says that newer snapshots have replaced it: begin again.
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

void applied(KvConnection& connection, Args, RespWriter& reply) {
  reply.integer(static_cast<std::int64_t>(connection.server().applied().value()));
}

// The applied index, and the key's value at that index.
void keel_get(KvConnection& connection, Args args, RespWriter& reply) {
  if (!connection.server().machine().is_whole()) return reply.error("LOADING this node is loading a snapshot");
  reply.array(2);
  reply.integer(static_cast<std::int64_t>(connection.server().applied().value()));
  const KvStore& store = connection.server().machine().store();
  KvView view(store, store.now(), 0);
  const auto* const entry = view.find(args[2]);
  const StringValue* const value = value_of<StringValue>(entry);
  if (value != nullptr) return reply.bulk(value->text());
  entry == nullptr ? reply.null() : reply.error(errors::wrong_type);
}

// Which state this connection's reads see, and what they cost: see ReadLevel.
void read_level(KvConnection& connection, Args args, RespWriter& reply) {
  struct Name {
    std::string_view name;
    ReadLevel level;
  };
  constexpr Name names[] = {
      {"linearizable", ReadLevel::linearizable}, {"lease", ReadLevel::lease}, {"local", ReadLevel::local}};
  ReadOptions& reads = connection.session().reads;
  if (args.size() == 2) {
    const auto known = std::ranges::find(names, reads.level, &Name::level);
    return reply.bulk(known != std::end(names) ? known->name : show_duration(reads.max_age));
  }
  const auto named =
      std::ranges::find_if(names, [&](const Name& one) { return equal_ignoring_case(one.name, args[2]); });
  const auto age = parse_duration(args[2]);
  if (args.size() > 3 || (named == std::end(names) && !age))
    return reply.error("ERR expected linearizable, lease, local, or the greatest age of the data, such as 5s");
  reads = age ? ReadOptions{.level = ReadLevel::bounded, .max_age = *age} : ReadOptions{.level = named->level};
  reply.ok();
}

void status(KvConnection& connection, Args, RespWriter& reply) { reply.bulk(status_json(connection.server())); }

const CommandSpec keel_subcommands[] = {
    {"keel|applied", 2, applied, {}, "keel", "Returns the index of the last entry applied on this node."},
    {"keel|backup", -2, begin_backup, {}, "keel", "Saves a snapshot for a backup and describes it: BACKUP [LOCAL]."},
    {"keel|backup-part", 4, read_backup, {}, "keel", "Returns bytes of a snapshot: BACKUP-PART index offset."},
    {"keel|get", 3, keel_get, {2, 2, 1}, "keel", "Returns this node's applied index and the key's value there."},
    {"keel|help", 2, list_subcommands, {}, "keel", "Lists the subcommands."},
    {"keel|read",
     -2,
     read_level,
     {},
     "keel",
     "Sets how fresh this connection's reads are: READ [linearizable | lease | 5s | local]."},
    {"keel|status", 2, status, {}, "keel", "Describes this node, as one line of JSON."},
};

const CommandSpec keel_table[] = {
    {"keel",
     -2,
     SessionHandler{nullptr},
     {},
     "keel",
     "Inspects this replica without asking the others.",
     Cost::arguments,
     keel_subcommands},
};

}  // namespace

std::span<const CommandSpec> keel_commands() { return keel_table; }

}  // namespace keelkv
