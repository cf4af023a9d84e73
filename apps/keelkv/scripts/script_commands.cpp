// EVAL and SCRIPT. The log has the script, not its effects: every replica runs it.
#include <algorithm>
#include <optional>

#include <fmt/format.h>

#include "keelkv/commands/command_table.hpp"
#include "keelkv/commands/cost.hpp"
#include "keelkv/data/kv_store.hpp"
#include "keelkv/scripts/interpreter.hpp"
#include "keelkv/scripts/script_call.hpp"
#include "keelkv/scripts/shebang.hpp"

namespace keelkv {

namespace {

constexpr std::string_view no_script = "NOSCRIPT No matching script. Please use EVAL.";
constexpr int log_warning = 3;
constexpr std::uint64_t steps_to_start = 100;

std::string stopped(std::string_view why) {
  return fmt::format("ERR the script was stopped and has changed nothing: {}", why);
}

std::string limit_error(ScriptLimit limit, const ScriptContext& context) {
  const ScriptTerms& terms = context.terms;
  switch (limit) {
    case ScriptLimit::steps:
      return stopped(fmt::format("it takes more than {} steps (max-script-steps)", terms.max_steps));
    case ScriptLimit::memory:
      return stopped(fmt::format("it needs more than {} bytes of memory", terms.max_heap_bytes));
    case ScriptLimit::reply:
      return stopped(
          fmt::format("a reply has more than {} bytes or {} levels", max_script_reply_bytes, max_script_nesting));
    case ScriptLimit::arguments:
      return stopped(fmt::format("a write has an argument of more than {} bytes, or more than {} bytes in all",
                                 max_value_bytes, max_script_write_bytes));
    case ScriptLimit::writes:
      return context.is_transaction ? entry_writes_error(context)
                                    : stopped(fmt::format("it writes more than {} bytes", context.max_written_bytes()));
    case ScriptLimit::messages: return stopped(context.store.outbox().refusal());
    case ScriptLimit::max_memory: break;
  }
  return fmt::format("{} The script has changed nothing.", errors::out_of_memory);
}

// The error of a script that has used up `allowed` steps, of the `own` that it has if the entry has enough left.
std::string steps_error(std::uint64_t allowed, std::uint64_t own, const ScriptContext& context) {
  if (allowed < own) return entry_steps_error(context);
  if (own == context.terms.max_steps) return limit_error(ScriptLimit::steps, context);
  return stopped(fmt::format("it takes more than {} steps, its limit for a minute after a long call was stopped", own));
}

// Runs `work` with the steps of one script, or with those that the entry has left. The log shows `name`, or if that is
// missing, the name of `source`.
template <class Work>
void within_limits(ScriptContext& context, const std::optional<Sha1>& name, std::string_view source, Work work) {
  const std::uint64_t left = context.max_entry_steps() - std::min(context.steps, context.max_entry_steps());
  const auto script = [&] { return name ? *name : sha1_of(source); };
  RunawayScripts& runaways = context.store.scripts().runaways();
  runaways.forget_old(context.store.now());
  const bool is_reduced = !runaways.empty() && runaways.is_reduced(script().text(), context.terms.max_steps);
  const std::uint64_t own = is_reduced ? RunawayScripts::reduced_steps : context.terms.max_steps;
  const std::uint64_t allowed = std::min(left, own);
  StepBudget budget(allowed, &context.breaks);
  try {
    budget.charge(steps_to_start);
    work(budget);
  } catch (const ScriptLimitReached& reached) {
    const bool lacks_steps = reached.limit == ScriptLimit::steps;
    context.limit_error = lacks_steps ? steps_error(allowed, own, context) : limit_error(reached.limit, context);
    // A loop that writes or allocates reaches another limit first.
    const bool is_runaway = lacks_steps ? allowed == own : allowed - budget.left() > RunawayScripts::reduced_steps;
    if (is_runaway && context.may_be_long()) runaways.add(script().text(), own, context.store.now());
    // Libraries retry their housekeeping in silence, and only an operator can give it more steps.
    if ((lacks_steps || is_runaway) && context.log != nullptr)
      (*context.log)(log_warning, fmt::format("{}: {}", script().text(), context.limit_error));
  }
  context.steps += allowed - budget.left();
}

// Lua's parser cannot be interrupted, so its worst case is charged in advance. That is quadratic in the number of
// constants, whose hashes may collide, and in the number of jumps to one place.
std::uint64_t steps_to_compile(std::string_view code) {
  const auto is_letter = [&](std::size_t at) { return at < code.size() && code[at] >= 'a' && code[at] <= 'z'; };
  std::uint64_t jumps = 0;
  for (const std::string_view word : {"and", "or", "elseif", "break"}) {
    for (std::size_t at = 0; (at = code.find(word, at)) != std::string_view::npos; at += word.size())
      jumps += is_letter(at - 1) || is_letter(at + word.size()) ? 0 : 1;
  }
  return 1000 + 2 * code.size() + code.size() * code.size() / 16384 + jumps * jumps / 8;
}

// A script is never refused for lack of memory, because it may be the one that frees some. If the data leaves no room,
// it displaces other scripts.
std::uint64_t room_for_scripts(const ScriptContext& context, std::uint64_t needed) {
  constexpr std::uint64_t always = 1u << 20;
  if (fits_memory(needed, context.store, context.max_memory)) return ScriptCache::max_memory;
  return std::max(context.store.scripts().memory(), always);
}

// Finds the script in the cache, or adds it. Null if an error was replied.
const CachedScript* cache_script(ScriptContext& context, std::string_view source, bool loads, StepBudget& budget,
                                 RespWriter& reply) {
  if (source.size() > ScriptCache::max_source_bytes) {
    reply.error(fmt::format("ERR the script has {} bytes, and at most {} are allowed", source.size(),
                            ScriptCache::max_source_bytes));
    return nullptr;
  }
  budget.charge(source.size() / bytes_examined_in_a_step);
  const Sha1 name = sha1_of(source);
  if (const CachedScript* const known = context.store.scripts().use(name.text(), loads)) return known;
  const auto shebang = read_shebang(source);
  if (!shebang) return reply.error(shebang.error()), nullptr;
  const std::uint64_t steps = steps_to_compile(shebang->code);
  if (context.may_be_long() && steps > most_steps_without_break)
    return reply.error("ERR the script has too many conditions to be compiled quickly; split it"), nullptr;
  budget.charge(steps);
  auto compiled = compile_script(shebang->code);
  if (!compiled) return reply.error("ERR Error compiling script (new function): " + compiled.error()), nullptr;
  const std::uint64_t memory = source.size() + compiled->memory;
  return &context.store.scripts().add({name, std::string(source), memory, loads, std::move(compiled->image)},
                                      room_for_scripts(context, memory));
}

// None if no script can have this name.
std::optional<Sha1> script_name(std::string_view given) {
  Sha1 name;
  if (given.size() != name.digits.size()) return std::nullopt;
  std::ranges::transform(given, name.digits.begin(), lower_case);
  return name;
}

// The error if the script's flags forbid this call. A script without a shebang is only stopped when it writes.
std::string_view flags_error(const Shebang& shebang, bool is_read_only, const ScriptContext& context) {
  if (!shebang.is_there || shebang.has_no_writes) return "";
  if (is_read_only) return "ERR Can not execute a script with write flag using *_ro command.";
  while (!shebang.allows_oom && !fits_memory(1, context.store, context.max_memory)) {
    if (!context.store.remove_more_expired())
      return "OOM allow-oom flag is not set on the script, can not run it when used memory > 'maxmemory'";
  }
  return "";
}

void call_script(ScriptContext& context, const CachedScript& script, ScriptCall::Request request, StepBudget& budget,
                 RespWriter& reply) {
  const auto shebang = read_shebang(script.source);
  if (!shebang) return reply.error(shebang.error());
  budget.charge(script.source.size() - shebang->code.size());
  if (const auto error = flags_error(*shebang, request.is_read_only, context); !error.empty())
    return reply.error(error);
  if (script.image == nullptr) {  // not charged, because other replicas have it
    auto compiled = compile_script(shebang->code);
    if (!compiled) return reply.error("ERR Error compiling script (new function): " + compiled.error());
    script.image = std::move(compiled->image);
  }
  request.name = script.name.text();
  request.is_read_only = request.is_read_only || shebang->has_no_writes;
  request.allows_oom = shebang->allows_oom;
  ScriptCall call(context, budget, request);
  run_script(*script.image, call, reply);
  call.check_growth();
}

void report_missing(ScriptContext& context, RespWriter& reply) {
  if (context.is_transaction) {
    context.limit_error = transaction_lacks_script;
  } else {
    reply.error(no_script);
  }
}

// Notes how many steps a call takes, also if it is stopped. A script whose work varies is remembered for its worst calls.
class StepMeter {
 public:
  StepMeter(const CachedScript& script, const StepBudget& budget)
      : script_(script), budget_(budget), before_(budget.left()) {}
  ~StepMeter() {
    const std::uint64_t earlier = script_.recent_steps.value_or(0);
    script_.recent_steps = std::max(before_ - budget_.left(), earlier - earlier / 16);
  }
  StepMeter(const StepMeter&) = delete;
  StepMeter& operator=(const StepMeter&) = delete;

 private:
  const CachedScript& script_;
  const StepBudget& budget_;
  std::uint64_t before_;
};

// EVAL script numkeys [key ...] [argument ...]
template <bool by_name, bool is_read_only>
void eval(ScriptContext& context, Args args, RespWriter& reply) {
  const auto name = by_name ? script_name(args[1]) : std::nullopt;
  if (by_name && !name) return report_missing(context, reply);
  const auto keys = parse_integer(args[2]);
  const Args rest = args.subspan(3);
  if (!keys) return reply.error(errors::not_an_integer);
  if (*keys > std::ssize(rest)) return reply.error("ERR Number of keys can't be greater than number of args");
  if (*keys < 0) return reply.error("ERR Number of keys can't be negative");
  within_limits(context, name, args[1], [&](StepBudget& budget) {
    const CachedScript* const script = by_name ? context.store.scripts().use(name->text(), false)
                                               : cache_script(context, args[1], false, budget, reply);
    if (script == nullptr) {
      if (by_name) report_missing(context, reply);
      return;
    }
    const StepMeter meter(*script, budget);
    call_script(context, *script, {{}, rest.first(*keys), rest.subspan(*keys), is_read_only}, budget, reply);
  });
}

void script_load(ScriptContext& context, Args args, RespWriter& reply) {
  within_limits(context, std::nullopt, args[2], [&](StepBudget& budget) {
    if (const CachedScript* const script = cache_script(context, args[2], true, budget, reply))
      reply.bulk(script->name.text());
  });
}

void script_exists(KvView& view, Args args, RespWriter& reply) {
  reply.array(args.size() - 2);
  for (const std::string_view given : args.subspan(2)) {
    const auto name = script_name(given);
    reply.integer(name && view.scripts().find(name->text()) != nullptr ? 1 : 0);
  }
}

void script_flush(KvStore& store, Args args, RespWriter& reply) {
  const bool has_mode =
      args.size() == 3 && (equal_ignoring_case(args[2], "sync") || equal_ignoring_case(args[2], "async"));
  if (args.size() != 2 && !has_mode) return reply.error("ERR SCRIPT FLUSH only support SYNC|ASYNC option");
  store.scripts().clear();
  reply.ok();
}

// This command waits while a script runs, and every script ends by itself.
void script_kill(Args, RespWriter& reply) { reply.error("NOTBUSY No scripts in execution right now."); }

constexpr CommandSpec script_command(std::string_view name, int arity, CommandHandler handler, std::string_view summary,
                                     Cost cost = Cost::runs_script) {
  return {.name = name,
          .arity = arity,
          .handler = handler,
          .keys = {.counted_by = name.starts_with("eval") ? 2 : 0},
          .group = "scripting",
          .summary = summary,
          .cost = cost,
          .since = first_version_with_scripts};
}

const CommandSpec script_subcommands[] = {
    script_command("script|exists", -3, script_exists, "Returns whether each script is in the cache.", Cost::arguments),
    script_command("script|flush", -2, script_flush, "Removes all scripts from the cache.", Cost::frees),
    script_command("script|help", 2, list_subcommands, "Lists the subcommands.", Cost::arguments),
    script_command("script|kill", 2, script_kill, "Scripts are stopped by their limits, so none is ever busy.",
                   Cost::arguments),
    script_command("script|load", 3, script_load, "Adds a script to the cache, and returns its SHA-1."),
};

const CommandSpec script_table[] = {
    script_command("eval", -3, eval<false, false>, "Runs a Lua script: EVAL script numkeys [key ...] [argument ...]."),
    script_command("eval_ro", -3, eval<false, true>, "As EVAL, for a script that does not write."),
    script_command("evalsha", -3, eval<true, false>, "As EVAL, for the cached script with this SHA-1."),
    script_command("evalsha_ro", -3, eval<true, true>, "As EVALSHA, for a script that does not write."),
    {"script",
     -2,
     SessionHandler{nullptr},
     {},
     "scripting",
     "About the script cache.",
     Cost::arguments,
     script_subcommands},
};

}  // namespace

std::string entry_steps_error(const ScriptContext& context) {
  return fmt::format("ERR its commands and scripts take more than {} steps together (twice max-script-steps); split it",
                     context.max_entry_steps());
}

std::string entry_writes_error(const ScriptContext& context) {
  return fmt::format("ERR its commands and scripts write more than {} bytes together; split it",
                     context.max_written_bytes());
}

// Several calls of a new script may be in flight, but too few to hold up others for long if it turns out to be slow.
std::uint64_t expected_script_steps(const CommandSpec& command, Args args, const KvStore& store) {
  constexpr std::uint64_t least = 1u << 15;  // a light script may become slow with other data
  constexpr std::uint64_t of_unknown = 1u << 20;
  if (!command.name.starts_with("eval") || args[1].size() > ScriptCache::max_source_bytes) return least;
  const auto name = command.name.starts_with("evalsha") ? script_name(args[1]) : sha1_of(args[1]);
  const CachedScript* const script = name ? store.scripts().find(name->text()) : nullptr;
  return std::max(least, script != nullptr ? script->recent_steps.value_or(of_unknown) : of_unknown);
}

std::span<const CommandSpec> script_commands() { return script_table; }

}  // namespace keelkv
