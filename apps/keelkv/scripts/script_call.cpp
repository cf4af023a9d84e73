#include "keelkv/scripts/script_call.hpp"

#include <algorithm>
#include <functional>
#include <map>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "keelkv/commands/acl_rules.hpp"
#include "keelkv/commands/command_table.hpp"
#include "keelkv/commands/cost.hpp"
#include "keelkv/commands/scan_commands.hpp"
#include "keelkv/data/kv_store.hpp"
#include "keelkv/data/snapshot_format.hpp"
#include "keelkv/data/undo_log.hpp"

namespace keelkv {

namespace {

constexpr std::uint64_t reserves_in_max_memory = 16;
constexpr std::uint64_t steps_to_call = 12;
constexpr std::uint64_t steps_to_deliver = 4;  // a message to one subscriber
constexpr std::uint64_t pattern_steps_in_a_step = 4;
// Even a write that adds nothing leaves a record, and a long script could make millions.
constexpr std::uint64_t bytes_of_undo_record = 200;

// Parsing takes longer than most scripts, and a cluster has few different rules.
std::shared_ptr<const AclRules> parsed_rules(std::string_view text) {
  constexpr std::size_t most_kept = 64;
  thread_local std::map<std::string, std::shared_ptr<const AclRules>, std::less<>> kept;
  if (const auto found = kept.find(text); found != kept.end()) return found->second;
  if (kept.size() == most_kept) kept.clear();
  return kept.emplace(text, std::make_shared<const AclRules>(AclRules::from_text(text))).first->second;
}

std::uint64_t size_of_arguments(Args args) {
  std::uint64_t bytes = 0;
  for (const std::string_view arg : args)
    bytes += arg.size();
  return bytes;
}

// Only the size of its log entry limits a plain write. A script could store more than fits into a record of a snapshot,
// which holds a name with its value, or a whole entry of a stream.
bool is_too_large_to_store(Args args) {
  static_assert(2 * max_value_bytes <= max_script_write_bytes &&
                2 * max_script_write_bytes <= snapshot_format::max_record);
  return size_of_arguments(args) > max_script_write_bytes ||
         std::ranges::any_of(args, [](std::string_view arg) { return arg.size() > max_value_bytes; });
}

// `steps_of` counts all elements for a scan, whatever its COUNT is, and for a search in a list, wherever it ends. A loop
// of those would pay their square. So a search counts its own steps, and is paid for afterwards.
std::uint64_t steps_in_advance(const CommandSpec& command, Args args, const KvStore& store) {
  constexpr std::uint64_t steps_to_visit = 4;
  constexpr std::uint64_t steps_to_name_encoding = 256;  // it may parse 512 members
  if (command.name == "object|encoding") return steps_to_name_encoding;
  if ((command.cost == Cost::searches || command.cost == Cost::searches_and_frees) && command.group == "list")
    return 1 + growth_of(command, args, store) / bytes_in_a_step;
  const std::uint64_t for_all = steps_of(command, args, store);
  if (!command.name.ends_with("scan")) return for_all;
  const std::uint64_t count = scan_count_in(args.subspan(command.has_keys() ? 3 : 2));
  return std::min(for_all, steps_to_visit * std::min(count, for_all));
}

// The node that submits a plain RENAME checks that the longer name fits. Nobody could for a script.
std::uint64_t growth_with_names(const CommandSpec& command, Args args, const KvStore& store) {
  if (command.cost != Cost::renames) return growth_of(command, args, store);
  return args[2].size() - std::min(args[1].size(), args[2].size());
}

}  // namespace

ScriptCall::ScriptCall(ScriptContext& context, StepBudget& budget, const Request& request)
    : context_(context),
      budget_(budget),
      request_(request),
      rules_(context.terms.rules.empty() ? nullptr : parsed_rules(context.terms.rules)),
      memory_before_(context.store.memory()),
      random_seed_(context.store.random()),
      database_(context.store.selected()) {}

// The reply is made even where no client waits, and in the script's own protocol version, because the script reads it.
std::string_view ScriptCall::execute(Args args, RespVersion version) {
  budget_.charge(steps_to_call + args.size() + size_of_arguments(args) / bytes_copied_in_a_step);
  reply_.clear();
  const KvStore::Selection selection(context_.store, database_.current());
  if (context_.store.has_databases()) database_.note(args);
  RespWriter reply(reply_, version, max_script_reply_bytes);
  GlobSteps& for_reads = context_.view.pattern_steps();
  const std::uint64_t most =
      context_.may_be_long() ? std::min(budget_.left(), most_steps_without_break) : budget_.left();
  for_reads = GlobSteps::exactly(pattern_steps_in_a_step * (most + 1));
  const auto pattern_steps_left = [&] { return for_reads.left() + context_.store.outbox().pattern_steps_left(); };
  const std::uint64_t before = pattern_steps_left();
  dispatch(args, reply);
  budget_.charge((before - std::min(before, pattern_steps_left())) / pattern_steps_in_a_step);
  budget_.charge(context_.view.take_steps() + context_.changes->take_steps());
  if (!context_.store.outbox().refusal().empty()) throw ScriptLimitReached{ScriptLimit::messages};
  if (reply.overflowed()) throw ScriptLimitReached{ScriptLimit::reply};
  budget_.charge(reply_.size() / bytes_copied_in_a_step);
  return reply_;
}

// A command of a later version is unknown until every member has it.
const CommandSpec* ScriptCall::find(Args args) const {
  const CommandSpec* const command = args[0].size() <= 64 ? CommandTable::get().find_in(args) : nullptr;
  const std::uint32_t version = std::max(context_.version, first_version_with_scripts);
  return command != nullptr && command->since <= version ? command : nullptr;
}

void ScriptCall::dispatch(Args args, RespWriter& reply) {
  const CommandSpec* const command = find(args);
  if (command == nullptr) return reply.error("ERR Unknown Redis command called from script");
  if (!command->takes(args.size())) return reply.error("ERR Wrong number of args calling Redis command from script");
  if (database_.refuses(*command)) return reply.error(DatabaseChoice::unclear_error);
  const bool is_about_data = command->is_write() || command->is_read() || command->is_plain() || command->is_select();
  if ((!is_about_data && !command->is_time()) || command->group == "scripting")
    return reply.error("ERR This Redis command is not allowed from script");
  if (const auto of = denial(*command, args)) return deny({*of, command->name}, reply);
  if (command->is_time()) return reply_time(context_.store.now(), context_.store.entries_at_this_time(), reply);
  if (command->is_write()) return write(*command, args, reply);
  budget_.charge(steps_in_advance(*command, args, context_.store));
  if (command->is_select()) {
    if (select_database(context_.store, args, reply)) database_ = DatabaseChoice(context_.store.selected());
    return;
  }
  if (const auto* const plain = std::get_if<PlainHandler>(&command->handler)) return (*plain)(args, reply);
  std::get<ReadHandler>(command->handler)(context_.view, args, reply);
}

// As in Redis, maxmemory refuses only a script's first write: a queue's worker must write before it can remove a job.
// Without any further limit, all nodes could run out of memory at the same entry. So there is a reserve.
//
//   With a limit of 160 MB, scripts can raise the data to 170 MB. A script that starts there may reach 180 MB while it
//   runs, and is undone unless it ends at 170 MB or less.
std::uint64_t ScriptCall::memory_limit_for(const CommandSpec& command) const {
  const std::uint64_t limit = context_.max_memory;
  if (limit == 0 || !(has_written_ || request_.allows_oom || moves_between_lists(command))) return limit;
  return std::max(limit, memory_before_) + limit / reserves_in_max_memory;
}

void ScriptCall::check_growth() const {
  const std::uint64_t limit = context_.max_memory + context_.max_memory / reserves_in_max_memory;
  while (limit > 0 && context_.store.memory() > std::max(limit, memory_before_)) {
    if (!context_.store.remove_more_expired()) throw ScriptLimitReached{ScriptLimit::max_memory};
  }
}

void ScriptCall::write(const CommandSpec& command, Args args, RespWriter& reply) {
  if (request_.is_read_only) return reply.error("ERR Write commands are not allowed from read-only scripts.");
  if (is_too_large_to_store(args)) throw ScriptLimitReached{ScriptLimit::arguments};
  KvStore& store = context_.store;
  // A write that is refused below pays too, because working out its growth may take as long as executing it.
  budget_.charge(steps_in_advance(command, args, store) + steps_to_record(command, args, store));
  while (!fits_memory(growth_with_names(command, args, store), store, memory_limit_for(command))) {
    if (store.remove_more_expired()) continue;
    if (has_written_ || context_.is_transaction) throw ScriptLimitReached{ScriptLimit::max_memory};
    return reply.error(errors::out_of_memory);
  }
  context_.written_bytes += std::max({bytes_to_record(command, args, store), size_of_arguments(args),
                                      context_.may_be_long() ? bytes_of_undo_record : 0});
  if (context_.written_bytes > context_.max_written_bytes()) throw ScriptLimitReached{ScriptLimit::writes};
  const std::uint64_t deliveries = store.outbox().deliveries();
  std::get<WriteHandler>(command.handler)(store, args, reply);
  budget_.charge(steps_to_deliver * (store.outbox().deliveries() - deliveries));
  has_written_ = has_written_ || !reply_.starts_with('-');
}

std::optional<ScriptDenial::Of> ScriptCall::denial(const CommandSpec& command, Args args) {
  if (rules_ == nullptr) return std::nullopt;
  const std::uint64_t patterns = context_.terms.rules.size();
  const bool has_channels = command.group == "pubsub";
  for (const std::string_view name : has_channels ? std::vector(args.begin(), args.end()) : keys_of(command, args))
    budget_.charge(4 + patterns / bytes_copied_in_a_step + patterns * name.size() / 1024);
  const auto denial = rules_->denial(command, args);
  if (!denial) return std::nullopt;
  if (denial->key) return ScriptDenial::Of::key;
  return denial->channel ? ScriptDenial::Of::channel : ScriptDenial::Of::command;
}

void ScriptCall::deny(ScriptDenial refused, RespWriter& reply) {
  context_.store.outbox().note_denial(context_.terms.user, refused);
  if (refused.of != ScriptDenial::Of::command) {
    return reply.error(fmt::format("ERR ACL failure in script: No permissions to access a {}",
                                   refused.of == ScriptDenial::Of::key ? "key" : "channel"));
  }
  reply.error(fmt::format("ERR ACL failure in script: User {} has no permissions to run the '{}' command",
                          keel::escape_controls(context_.terms.user), refused.command));
}

std::optional<bool> ScriptCall::is_allowed(Args args) {
  budget_.charge(steps_to_call);
  const CommandSpec* const command = find(args);
  if (command == nullptr || !command->takes(args.size())) return std::nullopt;
  return !denial(*command, args);
}

void ScriptCall::log(int level, std::string_view text) {
  constexpr unsigned most_lines = 16;
  constexpr std::size_t longest_line = 1024;
  if (lines_logged_ == most_lines) return;
  ++lines_logged_;
  budget_.charge(256);
  if (context_.log != nullptr) (*context_.log)(level, keel::escape_controls(text.substr(0, longest_line)));
}

}  // namespace keelkv
