#include "keel-bench/resp_batches.hpp"

#include <chrono>

#include <fmt/format.h>

#include "keelkv/resp/resp_client.hpp"

namespace bench {

namespace {

constexpr std::string_view any_key = "key:000000000000";
static_assert(any_key.size() == 4 + key_digits);

// Both return 1 if they succeed.
constexpr const char* script_to_take =
    "if redis.call('set', KEYS[1], ARGV[1], 'nx', 'px', ARGV[2]) then return 1 end return 0";
constexpr const char* script_to_release =
    "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0";

}  // namespace

keel::Result<LockScripts> load_lock_scripts(int port, const keel::tls::Context* tls) {
  constexpr std::chrono::seconds patience(30);
  keelkv::RespClient client;
  if (auto connected = client.connect("127.0.0.1", port, patience, tls); !connected)
    return std::unexpected(connected.error());
  const auto names =
      client.call_all({{"SCRIPT", "LOAD", script_to_take}, {"SCRIPT", "LOAD", script_to_release}}, patience);
  if (!names) return std::unexpected(names.error());
  for (const keelkv::RespAnswer& name : *names) {
    if (name.kind != keelkv::RespAnswer::Kind::text)
      return keel::fail(keel::ErrorCode::unsupported, "cannot load a script: " + name.text);
  }
  return LockScripts{.take = names->front().text, .release = names->back().text};
}

Batches::Batches(const Load& load, const LockScripts& scripts) : pipeline_(load.pipeline) {
  if (load.calls == Calls::write) {
    add({"SET", any_key, std::string(load.value, 'x')});
  } else if (load.calls == Calls::lock) {
    const std::string token(32, 'x');
    add({"EVALSHA", scripts.take, "1", any_key, token, "30000"});
    add({"EVALSHA", scripts.release, "1", any_key, token});
  } else {
    add({"GET", any_key});
  }
}

void Batches::add(std::initializer_list<std::string_view> words) {
  std::string command = fmt::format("*{}\r\n", words.size());
  for (const std::string_view word : words)
    command += fmt::format("${}\r\n{}\r\n", word.size(), word);
  Batch& batch = batches_.emplace_back(Batch{{}, command.size(), command.find(any_key) + 4});
  for (std::size_t i = 0; i < pipeline_; ++i)
    batch.bytes += command;
}

std::string_view Batches::next(Keys& keys) {
  for (std::size_t i = 0; next_ == 0 && i < pipeline_; ++i) {
    const std::uint64_t key = keys.next();
    for (Batch& batch : batches_)
      write_digits(batch.bytes.data() + i * batch.command_bytes + batch.digits_at, key);
  }
  const Batch& batch = batches_[next_];
  next_ = (next_ + 1) % batches_.size();
  return batch.bytes;
}

}  // namespace bench
