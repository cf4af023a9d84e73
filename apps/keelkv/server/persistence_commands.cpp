// BGSAVE, SAVE and LASTSAVE: snapshots at a client's request. The node also takes them by itself.
#include <string>
#include <utility>

#include <fmt/format.h>

#include "keelkv/commands/command_table.hpp"
#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"

namespace keelkv {

namespace {

// SCHEDULE is for a Redis that is rewriting its log, which keelkv never does.
void bgsave(KvConnection& connection, Args args, RespWriter& reply) {
  if (args.size() > 2 || (args.size() == 2 && !equal_ignoring_case(args[1], "schedule")))
    return reply.error(errors::syntax);
  KvReplica& replica = connection.server().replica();
  if (replica.status().saving_snapshot) return reply.error("ERR Background save already in progress");
  replica.save([](const Result<Index>&) {});  // the node reports failures itself
  reply.status("Background saving started");
}

// Unlike in Redis, only this client waits. It also waits for a save in progress, because the node begins those at times
// that no client can foresee.
void save(KvConnection& connection, Args, RespWriter& reply) {
  KvReplica& replica = connection.server().replica();
  replica.save([answer = connection.reply_later(), version = reply.version()](const Result<Index>& saved) mutable {
    std::string text;
    RespWriter writer(text, version);
    saved ? writer.ok() : writer.error(fmt::format("ERR no snapshot was saved: {}", saved.error().message));
    answer(std::move(text));
  });
}

void lastsave(KvConnection& connection, Args, RespWriter& reply) {
  reply.integer(connection.server().replica().saves().seconds());
}

const CommandSpec persistence_table[] = {
    {"bgsave", -1, bgsave, {}, "server", "Starts saving a snapshot of this node's state."},
    {"lastsave", 1, lastsave, {}, "server", "Returns when the last snapshot was saved, in seconds since 1970."},
    {"save", 1, save, {}, "server", "Saves a snapshot of this node's state and replies when it is on disk."},
};

}  // namespace

std::span<const CommandSpec> persistence_commands() { return persistence_table; }

}  // namespace keelkv
