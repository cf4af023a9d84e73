// The commands that change a connection's subscriptions.
#include "keelkv/commands/command_table.hpp"
#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"

namespace keelkv {
namespace {

template <TopicKind kind>
void subscribe_to(KvConnection& connection, Args args, RespWriter&) {
  connection.server().messages().subscribe(connection, kind, args.subspan(1));
  connection.server().watch_contact();
  connection.server().master_watch().subscribed();
}

template <TopicKind kind>
void unsubscribe_from(KvConnection& connection, Args args, RespWriter&) {
  connection.server().messages().unsubscribe(connection, kind, args.subspan(1));
}

const CommandSpec subscribe_table[] = {
    {"psubscribe", -2, subscribe_to<TopicKind::pattern>, {}, "pubsub", "Subscribes to channels by patterns."},
    {"punsubscribe", -1, unsubscribe_from<TopicKind::pattern>, {}, "pubsub", "Unsubscribes from patterns, or all."},
    {"ssubscribe", -2, subscribe_to<TopicKind::shard_channel>, {}, "pubsub", "Subscribes to shard channels."},
    {"subscribe", -2, subscribe_to<TopicKind::channel>, {}, "pubsub", "Subscribes to channels."},
    {"sunsubscribe", -1, unsubscribe_from<TopicKind::shard_channel>, {}, "pubsub", "Unsubscribes from shard channels."},
    {"unsubscribe", -1, unsubscribe_from<TopicKind::channel>, {}, "pubsub", "Unsubscribes from channels, or all."},
};

}  // namespace

std::span<const CommandSpec> subscribe_commands() { return subscribe_table; }

}  // namespace keelkv
