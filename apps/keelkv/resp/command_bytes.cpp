#include "keelkv/resp/command_bytes.hpp"

#include <optional>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "keelkv/data/fields.hpp"

namespace keelkv {

namespace {

using LoggedKind = DecodedEntry::Kind;

constexpr std::size_t kept_words = 1u << 12;  // a larger buffer is freed when the next entry arrives

constexpr unsigned char bounded = 4;  // a memory limit, followed by a kind
constexpr char with_terms = 5;
constexpr unsigned watching_elsewhere = 8;  // decoded as a transaction
constexpr unsigned kinds_in_byte = 16;
static_assert(kinds_in_byte * database_count == 256);

char kind_byte(unsigned kind, DatabaseNumber database) { return static_cast<char>(database * kinds_in_byte + kind); }

bool has_key_outside(DatabaseNumber database, std::span<const WatchedKey> watched) {
  return std::ranges::any_of(watched, [&](const WatchedKey& key) { return key.database != database; });
}

void begin(std::string& out, LoggedKind kind, std::uint64_t max_memory = 0, DatabaseNumber database = 0) {
  out.clear();
  if (max_memory > 0) {
    out.push_back(static_cast<char>(bounded));
    append_number(out, max_memory);
  }
  out.push_back(kind_byte(std::to_underlying(kind), database));
}

}  // namespace

void encode_command(std::span<const std::string_view> args, std::string& out, std::uint64_t max_memory,
                    DatabaseNumber database) {
  begin(out, LoggedKind::command, max_memory, database);
  append_queued(args, out);
}

void encode_transaction(std::span<const WatchedKey> watched, std::size_t count, std::string_view commands,
                        std::string& out, std::uint64_t max_memory, DatabaseNumber database) {
  begin(out, LoggedKind::transaction, max_memory, database);
  const bool watches_elsewhere = has_key_outside(database, watched);
  if (watches_elsewhere) out.back() = kind_byte(watching_elsewhere, database);
  append_number(out, watched.size());
  for (const WatchedKey& key : watched) {
    append_text(out, key.key);
    append_number(out, key.unchanged_since.value());
    if (watches_elsewhere) append_number(out, key.database);
  }
  append_number(out, count);
  out.append(commands);
}

void encode_time(std::string& out) { begin(out, LoggedKind::time); }

void append_queued(std::span<const std::string_view> args, std::string& commands) {
  const std::size_t before = commands.size();
  std::size_t size = size_of_number(args.size());
  for (const std::string_view arg : args)
    size += size_of_text(arg);
  commands.resize(before + size);
  char* out = put_number(&commands[before], args.size());
  for (const std::string_view arg : args)
    out = put_text(out, arg);
}

void mark_as_pipeline(std::string& entry) {
  std::string_view rest = entry;
  if (rest.starts_with(static_cast<char>(bounded))) {
    rest.remove_prefix(1);
    std::ignore = take_number(rest);
  }
  char& kind = entry[entry.size() - rest.size()];
  kind = kind_byte(std::to_underlying(LoggedKind::pipeline), static_cast<unsigned char>(kind) / kinds_in_byte);
}

void prepend_script_terms(const ScriptTerms& terms, std::string& entry) {
  const std::size_t size = size_of_number(terms.max_steps) + size_of_number(terms.max_heap_bytes) +
                           size_of_text(terms.user) + size_of_text(terms.rules);
  entry.insert(0, 1 + size, with_terms);
  char* out = put_number(&entry[1], terms.max_steps);
  out = put_number(out, terms.max_heap_bytes);
  put_text(put_text(out, terms.user), terms.rules);
}

// Flattened, so that `bytes` stays in registers.
#ifndef FMT_HEADER_ONLY  // GCC would inline all of fmt, which takes it over ten minutes
[[gnu::flatten]]
#endif
Result<void> DecodedEntry::decode(ByteView entry) {
  if (words_.capacity() > kept_words) {
    words_ = std::vector<std::string_view>();
    ends_ = std::vector<std::size_t>();
  }
  if (watched_.capacity() > kept_words) watched_ = std::vector<WatchedKey>();
  words_.clear();
  ends_.clear();
  watched_.clear();
  std::string_view bytes(reinterpret_cast<const char*>(entry.data()), entry.size());
  script_terms_.reset();
  if (bytes.starts_with(with_terms)) {
    if (auto taken = take_script_terms(bytes); !taken) return taken;
  }
  if (auto taken = take_kind(bytes); !taken) return taken;
  if (kind_ == Kind::pipeline) return take_pipeline(bytes);
  std::optional<std::size_t> count = kind_ == Kind::time ? 0 : 1;
  if (kind_ == Kind::transaction) {
    if (auto taken = take_watched(bytes); !taken) return taken;
    count = take_count(bytes);
    if (!count) return fail(ErrorCode::corrupt, "invalid number of commands in a transaction");
  }
  for (std::size_t i = 0; i < *count; ++i) {
    if (auto taken = take_command(bytes); !taken) return taken;
  }
  if (!bytes.empty()) return fail(ErrorCode::corrupt, fmt::format("{} unexpected bytes after a command", bytes.size()));
  return {};
}

Result<void> DecodedEntry::take_script_terms(std::string_view& bytes) {
  bytes.remove_prefix(1);
  const auto steps = take_number(bytes);
  const auto heap_bytes = steps ? take_number(bytes) : std::nullopt;
  const auto user = heap_bytes ? take_text(bytes) : std::nullopt;
  const auto rules = user ? take_text(bytes) : std::nullopt;
  if (!rules || bytes.starts_with(static_cast<char>(Kind::time)) || bytes.starts_with(with_terms))
    return fail(ErrorCode::corrupt, "invalid terms for scripts");
  if (*steps > ScriptTerms::most_steps || *heap_bytes > ScriptTerms::most_heap_bytes)
    return fail(ErrorCode::wrong_version, "the limits for scripts are higher than this version supports");
  script_terms_ = {*steps, *heap_bytes, *user, *rules};
  return {};
}

Result<void> DecodedEntry::take_kind(std::string_view& bytes) {
  max_memory_ = 0;
  if (!bytes.empty() && static_cast<unsigned char>(bytes.front()) == bounded) {
    bytes.remove_prefix(1);
    const auto max_memory = take_number(bytes);
    if (!max_memory || *max_memory == 0) return fail(ErrorCode::corrupt, "invalid memory limit of a command");
    max_memory_ = *max_memory;
  }
  if (bytes.empty()) return fail(ErrorCode::corrupt, "empty command");
  const auto kind = static_cast<unsigned char>(bytes.front());
  database_ = kind / kinds_in_byte;
  watches_elsewhere_ = kind % kinds_in_byte == watching_elsewhere;
  kind_ = watches_elsewhere_ ? Kind::transaction : static_cast<Kind>(kind % kinds_in_byte);
  const bool has_commands = kind_ == Kind::command || kind_ == Kind::transaction || kind_ == Kind::pipeline;
  if (max_memory_ > 0 && !has_commands)
    return fail(ErrorCode::corrupt, fmt::format("unexpected memory limit before a command of kind {}", kind));
  if (!has_commands && kind != std::to_underlying(Kind::time)) {
    return fail(ErrorCode::wrong_version, fmt::format("unknown command kind {}; run a version that supports it", kind));
  }
  bytes.remove_prefix(1);
  return {};
}

Result<void> DecodedEntry::take_watched(std::string_view& bytes) {
  const auto count = take_count(bytes);
  if (!count) return fail(ErrorCode::corrupt, "invalid number of watched keys in a transaction");
  for (std::size_t i = 0; i < *count; ++i) {
    const auto key = take_text(bytes);
    const auto index = key ? take_number(bytes) : std::nullopt;
    const auto database = watches_elsewhere_ ? take_number(bytes) : database_;
    if (!index || !database || *database >= database_count)
      return fail(ErrorCode::corrupt, fmt::format("invalid watched key {} in a transaction", i));
    watched_.push_back({*key, Index(*index), static_cast<DatabaseNumber>(*database)});
  }
  if (watches_elsewhere_ && !has_key_outside(database_, watched_))
    return fail(ErrorCode::corrupt, "unexpected databases of the watched keys in a transaction");
  return {};
}

Result<void> DecodedEntry::take_pipeline(std::string_view& bytes) {
  if (script_terms_) return fail(ErrorCode::corrupt, "unexpected terms for scripts before a pipeline");
  while (!bytes.empty() && size() < max_pipeline_writes) {
    if (auto taken = take_command(bytes); !taken) return taken;
  }
  if (!bytes.empty() || size() < 2) return fail(ErrorCode::corrupt, "invalid number of writes in a pipeline");
  return {};
}

Result<void> DecodedEntry::take_command(std::string_view& bytes) {
  const auto count = take_count(bytes);
  if (!count || *count == 0) return fail(ErrorCode::corrupt, "invalid argument count of a command");
  for (std::size_t i = 0; i < *count; ++i) {
    const auto word = take_text(bytes);
    if (!word) return fail(ErrorCode::corrupt, fmt::format("invalid size of argument {} of a command", i));
    words_.emplace_back(word->data(), word->size());
  }
  ends_.push_back(words_.size());
  return {};
}

}  // namespace keelkv
