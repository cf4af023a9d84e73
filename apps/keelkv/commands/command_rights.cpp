#include "keelkv/commands/command_rights.hpp"

#include <algorithm>
#include <array>
#include <vector>

#include "keelkv/commands/command_table.hpp"

namespace keelkv {
namespace {

constexpr auto all_categories = std::to_array<std::string_view>(
    {"keyspace", "read",   "write",       "set",       "sortedset",  "list",        "hash",
     "string",   "bitmap", "hyperloglog", "geo",       "stream",     "pubsub",      "admin",
     "fast",     "slow",   "blocking",    "dangerous", "connection", "transaction", "scripting"});

// Lists of commands, with blanks between them.

constexpr std::string_view fast_commands =
    "append asking auth dbsize decr decrby discard echo exists expire expireat expiretime get getbit getdel getex "
    "getset hdel hello hexists hget hincrby hincrbyfloat hlen hmget hmset hset hsetnx hstrlen incr incrby incrbyfloat "
    "keel|applied keel|get keel|read lastsave llen lpop lpush lpushx mget multi persist pexpire pexpireat pexpiretime "
    "ping pttl quit readonly readwrite renamenx reset rpop rpush rpushx sadd scard select setnx sismember smismember "
    "smove spop srem strlen touch ttl type unlink unwatch watch zadd zcard zcount zincrby zlexcount zmscore zpopmax "
    "zpopmin zrank zrem zrevrank zscore";
// A server command is for administrators unless it is listed here, so a new command cannot be open to all by mistake.
constexpr std::string_view harmless_server_commands =
    "acl|cat acl|genpass acl|help acl|whoami config|help info keel|applied keel|help keel|status";
constexpr std::string_view other_admin_commands = "client|kill client|list client|no-evict";
constexpr std::string_view other_dangerous_commands = "cluster|getkeysinslot flushall flushdb info keys";
constexpr std::string_view other_connection_commands = "asking keel|read readonly readwrite";

constexpr std::string_view shows_no_value =
    "exists hexists hlen hstrlen llen object|encoding object|freq object|idletime object|refcount scard sismember "
    "strlen touch type watch zcard";
constexpr std::string_view reads_what_it_writes =
    "decr decrby getdel getex getset hincrby hincrbyfloat incr incrby incrbyfloat lmove lpop rename renamenx rpop "
    "rpoplpush setbit smove spop zincrby zpopmax zpopmin";

constexpr std::string_view only_in_redis =
    "bgrewriteaof bitfield bitfield_ro bitop bitpos blmove blmpop blpop brpop brpoplpush bzmpop bzpopmax bzpopmin "
    "client|caching client|getredir client|pause client|reply client|tracking client|trackinginfo client|unblock "
    "client|unpause cluster|addslots cluster|addslotsrange cluster|bumpepoch cluster|count-failure-reports "
    "cluster|delslots cluster|delslotsrange cluster|failover cluster|flushslots cluster|forget cluster|links "
    "cluster|meet cluster|replicas cluster|replicate cluster|reset cluster|saveconfig cluster|set-config-epoch "
    "cluster|setslot cluster|slaves command|getkeysandflags config|rewrite debug dump eval eval_ro evalsha evalsha_ro "
    "failover fcall fcall_ro function geoadd geodist geohash geopos georadius georadius_ro georadiusbymember "
    "georadiusbymember_ro geosearch geosearchstore latency lmpop lolwut memory migrate module monitor move pfadd "
    "pfcount pfdebug pfmerge pfselftest psubscribe psync publish pubsub punsubscribe replconf replicaof restore "
    "restore-asking role script shutdown slaveof slowlog sort sort_ro spublish ssubscribe subscribe sunsubscribe "
    "swapdb sync time unsubscribe wait waitaof xack xadd xautoclaim xclaim xdel xgroup xinfo xlen xpending xrange "
    "xread xreadgroup xrevrange xsetid xtrim zdiff zdiffstore zinter zintercard zinterstore zmpop zrangestore zunion "
    "zunionstore";

bool is_listed(std::string_view name, std::string_view list) {
  if (name.empty() || name.contains(' ')) return false;
  for (auto at = list.find(name); at != std::string_view::npos; at = list.find(name, at + 1)) {
    const std::size_t end = at + name.size();
    if ((at == 0 || list[at - 1] == ' ') && (end == list.size() || list[end] == ' ')) return true;
  }
  return false;
}

// The category for what a command is about; empty if there is none.
std::string_view subject_of(const CommandSpec& command) {
  if (is_listed(command.name, other_connection_commands) || command.name.starts_with("command")) return "connection";
  if (command.name == "keel|get") return "string";
  if (command.group == "sorted-set") return "sortedset";
  if (command.group == "transactions") return "transaction";
  if (find_category(command.group)) return command.group;
  return command.group == "generic" || command.is_read() || command.is_write() ? "keyspace" : "";
}

Categories categories_of(const CommandSpec& command) {
  const std::string_view subject = subject_of(command);
  const bool is_about_server = subject.empty() && command.group != "cluster";
  const bool is_admin = is_about_server ? !is_listed(command.name, harmless_server_commands)
                                        : is_listed(command.name, other_admin_commands);
  Categories categories = 0;
  const auto add = [&](std::string_view name) { categories |= find_category(name).value_or(0); };
  add(subject);
  add(is_listed(command.name, fast_commands) ? "fast" : "slow");
  if (command.is_read() || command.name == "keel|get") add("read");
  if (command.is_write()) add("write");
  if (is_admin) add("admin");
  if (is_admin || is_listed(command.name, other_dangerous_commands)) add("dangerous");
  return categories;
}

std::vector<CategorizedCommand> categorize_all() {
  std::vector<CategorizedCommand> all;
  for (const CommandSpec* const command : CommandTable::get().all()) {
    const bool is_only_container = command->handler == CommandHandler(SessionHandler{nullptr});
    if (!is_only_container) all.push_back({command, categories_of(*command)});
    for (const CommandSpec& sub : command->subcommands)
      all.push_back({&sub, categories_of(sub)});
  }
  return all;
}

bool is_set_with_get(const CommandSpec& command, Args args) {
  return command.name == "set" &&
         std::ranges::any_of(args.subspan(3), [](std::string_view word) { return equal_ignoring_case(word, "get"); });
}

}  // namespace

std::span<const std::string_view> category_names() { return all_categories; }

std::optional<Categories> find_category(std::string_view name) {
  const auto found =
      std::ranges::find_if(all_categories, [&](std::string_view each) { return equal_ignoring_case(each, name); });
  if (found == all_categories.end()) return std::nullopt;
  return Categories{1} << (found - all_categories.begin());
}

std::span<const CategorizedCommand> categorized_commands() {
  static const std::vector<CategorizedCommand> all = categorize_all();
  return all;
}

bool is_open_to_all(const CommandSpec& command) { return is_listed(command.name, "auth hello quit reset"); }

bool reads_or_administers(const CommandSpec& command) {
  return (categories_of(command) & (*find_category("read") | *find_category("admin"))) != 0;
}

bool is_only_in_redis(std::string_view name) {
  return is_listed(name, only_in_redis) || is_listed(name.substr(0, name.find('|')), only_in_redis);
}

KeyUses key_uses_of(const CommandSpec& command, Args args) {
  using enum KeyUse;
  if (!command.is_write()) return is_listed(command.name, shows_no_value) ? KeyUses{any, any} : KeyUses{read, read};
  if (command.cost == Cost::copies) return {read, write};
  if (command.cost == Cost::stores_union || command.cost == Cost::stores_intersection) return {write, read};
  return {is_listed(command.name, reads_what_it_writes) || is_set_with_get(command, args) ? both : write, write};
}

}  // namespace keelkv
