// KEEL: this node's own state. Only BACKUP asks another node, so that a demo or a test can inspect each replica.
#include <algorithm>

#include "keelkv/commands/command_table.hpp"
#include "keelkv/commands/typed_values.hpp"
#include "keelkv/server/backup.hpp"
#include "keelkv/server/info.hpp"
#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"

namespace keelkv {

namespace {

void applied(KvConnection& connection, Args, RespWriter& reply) {
  reply.integer(static_cast<std::int64_t>(connection.server().applied().value()));
}

// The applied index, and the key's value at that index.
void keel_get(KvConnection& connection, Args args, RespWriter& reply) {
  if (!connection.server().machine().is_whole()) return reply.error("LOADING this node is loading a snapshot");
  reply.array(2);
  reply.integer(static_cast<std::int64_t>(connection.server().applied().value()));
  const KvStore& store = connection.server().machine().store();
  const KvStore::Selection selection(store, connection.session().database.current());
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
