// A RocksdbStore whose commands are scripts, so that a test can reach every call of a batch.
#pragma once

#include <rocksdb/options.h>

#include <sstream>
#include <stdexcept>
#include <string>

#include <fmt/format.h>

#include "keel/rocksdb/rocksdb_store.hpp"
#include "store_life.hpp"
#include "unsynced_files.hpp"

namespace keel::test {

inline std::string text_of(const RocksdbReader::Pairs& pairs) {
  std::string text;
  for (const auto& [key, value] : pairs)
    text += fmt::format("{}={},", key, value.size() < 20 ? value : std::to_string(std::hash<std::string>()(value)));
  return text;
}

// Words between spaces; '-' is the empty one. The reply is what was read. Errors of the batch are ignored.
//
//   put FAMILY KEY VALUE     fill FAMILY KEY SIZE     erase FAMILY KEY     fail
//   get FAMILY KEY           copy FAMILY KEY TO       scan FAMILY FROM END MAX     throw
inline Result<Reply> run_script(RocksdbBatch& batch, const Command& command) {
  std::istringstream words{std::string(command.text())};
  const auto next = [&words] {
    std::string word;
    words >> word;
    return word == "-" ? std::string() : word;
  };
  std::string reply;
  for (std::string verb = next(); !verb.empty(); verb = next()) {
    if (verb == "fail") return fail(ErrorCode::failed, "failed after " + reply);
    if (verb == "throw") throw std::runtime_error("thrown after " + reply);
    const std::string family = next();
    const std::string key = next();
    if (verb == "put") batch.put(family, key, next());
    if (verb == "erase") batch.erase(family, key);
    if (verb == "copy") batch.put(family, next(), batch.get(family, key).value_or("none"));
    if (verb == "get") reply += text_of({{key, batch.get(family, key).value_or("none")}});
    if (verb == "fill") {
      std::string value(std::stoul(next()), '\0');
      Random random(command.index.value());
      std::ranges::generate(value, [&random] { return static_cast<char>(random.next()); });
      batch.put(family, key, value);
    }
    if (verb == "scan") {
      const std::string end = next();
      reply += text_of(batch.scan(family, key, end, std::stoul(next())));
    }
  }
  return reply;
}

using Configure = std::function<void(rocksdb::Options&)>;

// One run of the store, from `open` to its end.
struct ScriptLife : StoreLife<RocksdbStore> {
  explicit ScriptLife(const std::filesystem::path& directory, std::vector<std::string> families = {"a", "b"},
                      const Configure& configure = {}, RocksdbCommand execute = run_script)
      : StoreLife(RocksdbOptions{.directory = directory / "db",
                                 .column_families = std::move(families),
                                 .execute = std::move(execute),
                                 .configure = [configure](rocksdb::Options& options) {
                                   options.env = UnsyncedFiles::env();
                                   options.max_file_opening_threads = 1;
                                   if (configure) configure(options);
                                 }}) {}

  // Applies one batch of commands at this format level, without writing them to the log.
  Replies apply_at(std::uint32_t level, const std::vector<std::string>& scripts) {
    std::vector<Command> batch;
    for (const std::string& script : scripts) {
      batch.push_back({++applied, Term(1), EntryKind::command, std::as_bytes(std::span(script)), {}, nullptr});
      batch.back().format_level = level;
    }
    const auto done = await<Replies>([&](auto ended) { store.apply(batch, applied, std::move(ended)); });
    if (!done) error = done.error();
    return done.value_or(Replies());
  }
  std::string keys_of(std::string_view family) { return text_of(store.reader()->scan(family, "", "", SIZE_MAX)); }
  StateDigest digest() {
    return await<StateDigest>([this](auto ended) { store.compute_digest(std::move(ended)); }).value();
  }
  SnapshotBytes whole_snapshot() {
    const auto source = store.snapshot().value();
    SnapshotBytes all;
    while (true) {
      const auto piece = await<SnapshotBytes>([&](auto ended) { source->read(1u << 16, std::move(ended)); }).value();
      if (piece.empty()) return all;
      all.insert(all.end(), piece.begin(), piece.end());
    }
  }

  // Waits for the completion that `begin` is given.
  template <class T, class Begin>
  Result<T> await(Begin begin) {
    std::optional<Result<T>> result;
    begin(Completion<T>([&result](Result<T> done) { result = std::move(done); }));
    if (!executor.run_until([&result] { return result.has_value(); })) throw std::runtime_error("no answer");
    return std::move(*result);
  }
};

}  // namespace keel::test
