#include "keelkv/commands/acl_rules.hpp"

#include <algorithm>
#include <array>
#include <unordered_map>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "core/base/words.hpp"
#include "keelkv/commands/command_table.hpp"
#include "keelkv/data/glob.hpp"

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
    "smove spop srem strlen time touch ttl type unlink unwatch watch zadd zcard zcount zincrby zlexcount zmscore role "
    "zpopmax zpopmin zrank zrem zrevrank zscore xack xadd xautoclaim xclaim xdel xlen xsetid bzpopmax bzpopmin publish "
    "spublish bitfield_ro move";
// A server command is for administrators unless it is listed here, so a new command cannot be open to all by mistake.
constexpr std::string_view harmless_server_commands =
    "acl|cat acl|genpass acl|help acl|whoami config|help info keel|applied keel|help keel|status pubsub|help time";
constexpr std::string_view other_admin_commands = "client|kill client|list client|no-evict client|unblock";
constexpr std::string_view other_dangerous_commands =
    "cluster|getkeysinslot flushall flushdb info keys restore restore-asking sort sort_ro";
constexpr std::string_view other_connection_commands = "asking keel|read readonly readwrite";

constexpr std::string_view shows_no_value =
    "exists hexists hlen hstrlen llen object|encoding object|freq object|idletime object|refcount scard sismember "
    "strlen touch type watch xlen zcard";
constexpr std::string_view reads_what_it_writes =
    "decr decrby getdel getex getset hincrby hincrbyfloat incr incrby incrbyfloat lmove lpop rename renamenx rpop "
    "rpoplpush setbit smove spop zincrby zpopmax zpopmin blmove brpoplpush bitfield move";
constexpr std::string_view takes_from_any_key = "blmpop blpop brpop bzmpop bzpopmax bzpopmin lmpop zmpop";

constexpr std::string_view only_in_redis =
    "bgrewriteaof client|caching client|getredir client|pause client|reply client|tracking client|trackinginfo "
    "client|unpause cluster|addslots cluster|addslotsrange cluster|bumpepoch cluster|count-failure-reports "
    "cluster|delslots cluster|delslotsrange cluster|failover cluster|flushslots cluster|forget cluster|links "
    "cluster|meet cluster|replicas cluster|replicate cluster|reset cluster|saveconfig cluster|set-config-epoch "
    "cluster|setslot cluster|slaves command|getkeysandflags config|rewrite debug "
    "failover fcall fcall_ro function geoadd geodist geohash geopos georadius georadius_ro georadiusbymember "
    "georadiusbymember_ro geosearch geosearchstore latency lolwut memory migrate module monitor pfadd "
    "pfcount pfdebug pfmerge pfselftest psync replconf replicaof "
    "shutdown slaveof slowlog swapdb sync waitaof";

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
  if (command.name == "sort" || command.name == "sort_ro") {
    std::ranges::for_each(std::array{"list", "set", "sortedset"}, add);
  } else {
    add(subject);
  }
  add(is_listed(command.name, fast_commands) ? "fast" : "slow");
  const bool is_about_data = subject != "pubsub" && subject != "scripting";
  if ((command.is_read() && is_about_data) || command.name == "keel|get") add("read");
  if (command.is_write() && is_about_data) add("write");
  if (command.blocking != nullptr) add("blocking");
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
  return (categories_of(command) & (*find_category("read") | *find_category("pubsub") | *find_category("admin"))) != 0;
}

bool is_only_in_redis(std::string_view name) {
  return is_listed(name, only_in_redis) || is_listed(name.substr(0, name.find('|')), only_in_redis);
}

KeyUses key_uses_of(const CommandSpec& command, Args args) {
  using enum KeyUse;
  if (!command.is_write()) return is_listed(command.name, shows_no_value) ? KeyUses{any, any} : KeyUses{read, read};
  if (command.is_script()) return command.name.ends_with("_ro") ? KeyUses{read, read} : KeyUses{both, both};
  if (is_listed(command.name, takes_from_any_key)) return {both, both};
  if (command.name == "xreadgroup") return {read, read};
  if (command.cost == Cost::copies) return {read, write};
  if (command.cost == Cost::stores_union || command.cost == Cost::stores_intersection) return {write, read};
  return {is_listed(command.name, reads_what_it_writes) || is_set_with_get(command, args) ? both : write, write};
}

namespace {

constexpr std::size_t longest_command_rule = 64;
constexpr std::size_t bytes_around_pattern = 4;  // "%R~" and a blank

constexpr std::pair<std::string_view, std::string_view> rule_aliases[] = {
    {"allcommands", "+@all"}, {"nocommands", "-@all"}, {"allkeys", "~*"}, {"allchannels", "&*"}};

std::unexpected<Error> bad_rule(std::string why = "Syntax error") { return fail(ErrorCode::invalid, std::move(why)); }

std::unexpected<Error> pattern_after_star(std::string_view what) {
  return bad_rule(fmt::format(
      "Adding a pattern after the * pattern (or the 'all{0}' flag) is not valid and does not have any effect. Try "
      "'reset{0}' to start with an empty list of {1}",
      what, what == "keys" ? "patterns" : what));
}

std::unexpected<Error> too_many_patterns() {
  return bad_rule(fmt::format("A user's patterns may have at most {} bytes together", AclRules::max_pattern_bytes));
}

// Whether `name` is `target`, or one of its subcommands.
bool is_covered(std::string_view name, std::string_view target) {
  return name.starts_with(target) && (name.size() == target.size() || name[target.size()] == '|');
}

bool includes(KeyUse granted, KeyUse needed) {
  return (std::to_underlying(granted) & std::to_underlying(needed)) == std::to_underlying(needed);
}
KeyUse joined(KeyUse one, KeyUse other) {
  return static_cast<KeyUse>(std::to_underlying(one) | std::to_underlying(other));
}

// Parses the prefix before a key pattern's '~': nothing, or '%' and the letters R and W.
std::optional<KeyUse> parse_key_use(std::string_view prefix) {
  if (prefix.empty()) return KeyUse::both;
  if (prefix.size() == 1 || prefix.find_first_not_of("RWrw", 1) != std::string_view::npos) return std::nullopt;
  KeyUse use = KeyUse::any;
  for (const char letter : prefix.substr(1))
    use = joined(use, lower_case(letter) == 'r' ? KeyUse::read : KeyUse::write);
  return use;
}

std::size_t position_of(const CommandSpec& command) {
  static const auto positions = [] {
    std::unordered_map<const CommandSpec*, std::size_t> all;
    for (const CategorizedCommand& each : categorized_commands())
      all.emplace(each.spec, all.size());
    return all;
  }();
  return positions.at(&command);
}

}  // namespace

std::string_view AclRules::text_for(UserRole role) {
  switch (role) {
    case UserRole::none: break;
    case UserRole::read:
      return "~* &* -@all +@read +@connection +@transaction +@pubsub -publish -spublish -@admin +acl|whoami "
             "+cluster +info +keel|applied +keel|status";
    case UserRole::write: return "~* &* +@all -@admin";
    case UserRole::admin: return "~* &* +@all";
  }
  return "resetchannels -@all";
}

AclRules AclRules::from_text(std::string_view text) {
  AclRules rules;
  while (!text.empty()) {
    const std::string_view word = take_item(text, ' ');
    if (word == "nopass" || word == "resetpass") {
      rules.passwords_ = word == "nopass" ? Passwords::nopass : Passwords::reset;
    } else if (!rules.apply(word, true)) {
      return {};
    }
  }
  return rules;
}

std::string AclRules::text() const {
  if (passwords_ == Passwords::usual) return permissions_text();
  return (passwords_ == Passwords::nopass ? "nopass " : "resetpass ") + permissions_text();
}

Result<void> AclRules::apply(std::string_view rule) { return apply(rule, false); }

Result<void> AclRules::apply(std::string_view rule, bool takes_any_command) {
  const auto is = [&](std::string_view word) { return equal_ignoring_case(rule, word); };
  for (const auto& [alias, meaning] : rule_aliases) {
    if (is(alias)) rule = meaning;
  }
  if (rule.empty() || is("sanitize-payload") || is("skip-sanitize-payload") || is("clearselectors")) return {};
  if (rule.starts_with('(')) return bad_rule("Selectors are not supported: make a user for each set of permissions");
  if (rule.find_first_of(std::string_view(" \t\n\v\f\r\0", 7)) != std::string_view::npos) return bad_rule();
  if (rule.starts_with('+') || rule.starts_with('-')) return add_commands(rule, takes_any_command);
  if (rule.starts_with('~') || rule.starts_with('%')) return add_keys(rule);
  if (rule.starts_with('&')) return add_channels(rule.substr(1));
  if (is("resetkeys")) {
    keys_.clear();
    has_all_keys_ = false;
  } else if (is("resetchannels")) {
    channels_.clear();
    has_all_channels_ = false;
  } else {
    return bad_rule();
  }
  return {};
}

Result<void> AclRules::add_commands(std::string_view rule, bool takes_any_command) {
  std::string lower(rule.substr(0, longest_command_rule + 1));
  std::ranges::transform(lower, lower.begin(), lower_case);
  const std::string_view target = std::string_view(lower).substr(1);
  const bool is_all = target == "@all";
  const auto category = target.starts_with('@') ? find_category(target.substr(1)) : std::nullopt;
  const bool is_command = !target.starts_with('@') && (takes_any_command || is_only_in_redis(target) ||
                                                       CommandTable::get().find_in_full(target) != nullptr);
  if (lower.size() > longest_command_rule || !(is_all || category || is_command))
    return bad_rule("Unknown command or category name in ACL");

  const auto is_overridden = [&](std::string_view earlier) { return is_all || is_covered(earlier.substr(1), target); };
  if (std::erase_if(command_rules_, is_overridden) == 0 && command_rules_.size() == max_command_rules)
    return bad_rule(fmt::format("A user may have at most {} rules about commands", max_command_rules));
  command_rules_.push_back(lower);
  const auto commands = categorized_commands();
  for (std::size_t i = 0; i < commands.size(); ++i) {
    const bool is_meant =
        category ? (commands[i].categories & *category) != 0 : is_covered(commands[i].spec->name, target);
    if (is_all || is_meant) allowed_.set(i, rule.starts_with('+'));
  }
  has_all_commands_ = allowed_.count() == commands.size();
  return {};
}

Result<void> AclRules::add_keys(std::string_view rule) {
  const std::size_t tilde = rule.find('~');
  const auto use = tilde == std::string_view::npos ? std::nullopt : parse_key_use(rule.substr(0, tilde));
  if (!use) return bad_rule();
  const std::string_view glob = rule.substr(tilde + 1);
  const auto same = std::ranges::find(keys_, glob, &KeyPattern::glob);
  const KeyUse granted = same == keys_.end() ? *use : joined(*use, same->use);
  if (glob == "*" && granted == KeyUse::both) {
    keys_ = {{"*", KeyUse::both}};
    has_all_keys_ = true;
    return {};
  }
  if (has_all_keys_) return pattern_after_star("keys");
  if (same != keys_.end()) {
    same->use = granted;
    return {};
  }
  std::size_t bytes = glob.size() + bytes_around_pattern;
  for (const KeyPattern& each : keys_)
    bytes += each.glob.size() + bytes_around_pattern;
  if (bytes > max_pattern_bytes) return too_many_patterns();
  keys_.push_back({std::string(glob), granted});
  return {};
}

Result<void> AclRules::add_channels(std::string_view glob) {
  if (glob == "*") channels_.clear();
  if (std::ranges::count(channels_, "*") > 0) return pattern_after_star("channels");
  if (std::ranges::count(channels_, glob) > 0) return {};
  std::size_t bytes = glob.size() + bytes_around_pattern;
  for (const std::string& each : channels_)
    bytes += each.size() + bytes_around_pattern;
  if (bytes > max_pattern_bytes) return too_many_patterns();
  channels_.emplace_back(glob);
  has_all_channels_ = glob == "*";
  return {};
}

bool AclRules::allows(const CommandSpec& command) const {
  return has_all_commands_ || allowed_.test(position_of(command)) || is_open_to_all(command);
}

// As in Redis, one pattern must allow all that the command does with a key. A key that takes too long to match is
// refused.
std::optional<AclRules::Denial> AclRules::denial(const CommandSpec& command, Args args) const {
  if (!allows(command)) return Denial();
  if (command.group == "pubsub") return channel_denial(command, args);
  if (has_all_keys_ || !command.has_keys()) return std::nullopt;
  if (const auto pattern = key_pattern_of(command, args)) {
    const auto reads_all = [](const KeyPattern& each) { return each.glob == "*" && includes(each.use, KeyUse::read); };
    if (std::ranges::none_of(keys_, reads_all)) return Denial{pattern};
  }
  const KeyUses uses = key_uses_of(command, args);
  KeyUse needed = uses.first;
  GlobSteps steps;
  for (const std::string_view key : keys_of(command, args)) {
    steps.allow_for(key);
    const auto fits = [&](const KeyPattern& each) {
      return steps.take(1) && includes(each.use, needed) && matches_glob(each.glob, key, LetterCase::matters, steps);
    };
    if (std::ranges::none_of(keys_, fits)) return Denial{key};
    needed = uses.others;
  }
  return std::nullopt;
}

// As in Redis, a pattern to subscribe to must itself be one of the user's patterns.
std::optional<AclRules::Denial> AclRules::channel_denial(const CommandSpec& command, Args args) const {
  const bool publishes = command.is_write();
  if (has_all_channels_ || !(publishes || is_listed(command.name, "psubscribe ssubscribe subscribe")))
    return std::nullopt;
  const bool are_patterns = command.name == "psubscribe";
  GlobSteps steps;
  for (const std::string_view channel : args.subspan(1, publishes ? 1 : std::dynamic_extent)) {
    steps.allow_for(channel);
    const auto fits = [&](const std::string& glob) {
      return steps.take(1) &&
             (are_patterns ? glob == channel : matches_glob(glob, channel, LetterCase::matters, steps));
    };
    if (std::ranges::none_of(channels_, fits)) return Denial{.channel = channel};
  }
  return std::nullopt;
}

std::string AclRules::commands_text() const { return fmt::format("{}", fmt::join(command_rules_, " ")); }

std::string AclRules::keys_text() const {
  std::string text;
  for (const auto& [glob, use] : keys_) {
    if (!text.empty()) text += ' ';
    if (use != KeyUse::both) text += use == KeyUse::read ? "%R" : "%W";
    text += '~' + glob;
  }
  return text;
}

std::string AclRules::channels_text() const {
  return channels_.empty() ? "" : fmt::format("&{}", fmt::join(channels_, " &"));
}

std::string AclRules::permissions_text() const {
  std::string text = keys_.empty() ? "" : keys_text() + ' ';
  if (std::ranges::count(channels_, "*") == 0) text += "resetchannels ";
  if (!channels_.empty()) text += channels_text() + ' ';
  return text + commands_text();
}

}  // namespace keelkv
