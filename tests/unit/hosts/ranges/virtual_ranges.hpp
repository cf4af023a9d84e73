// Hosts with ranges, on virtual time and a simulated database.
#pragma once

#include "../groups/virtual_backup.hpp"
#include "range_commands.hpp"

namespace keel::test {

inline sim::HostFarm::Tune with_ranges(std::uint64_t split_bytes = 0) {
  return [split_bytes](HostOptions& options) {
    options.ranges = range_test_options(split_bytes);
    options.sessions = SessionLimits();
  };
}

inline NewGroup new_range(std::uint64_t id, KeyRange keys = {}, std::vector<std::uint64_t> voters = {1, 2, 3}) {
  return {.id = id, .voters = std::move(voters), .range = std::move(keys)};
}

// An id as the hosts choose them, so that the range can be merged.
constexpr std::uint64_t automatic_id(std::uint64_t number) { return 1'500'000'000 + number; }

// The reply, or the name of the error.
inline std::string word_of(const Result<std::string>& result) {
  return result ? *result : std::string(to_string(result.error().code));
}

inline Result<std::string> submit_on(VirtualHosts& hosts, std::uint64_t id, std::uint64_t group,
                                     const std::string& command) {
  const auto replica = hosts.replica(id, group);
  const auto calls = replica ? replica->calls() : fail(ErrorCode::not_found, "not here");
  if (!calls) return std::unexpected(calls.error());
  const auto applied =
      hosts.wait<Applied>([&](auto done) { (*calls)->submit(command, 10s, replica->decoding_reply(std::move(done))); });
  return applied ? Result<std::string>(applied->reply) : std::unexpected(applied.error());
}

inline Result<std::string> read_on(VirtualHosts& hosts, std::uint64_t id, std::uint64_t group, const std::string& key,
                                   ReadLevel level = ReadLevel::linearizable) {
  const auto replica = hosts.replica(id, group);
  const auto calls = replica ? replica->calls() : fail(ErrorCode::not_found, "not here");
  if (!calls) return std::unexpected(calls.error());
  std::string value;
  const auto query = [&](const StateMachine& range) {
    value = dynamic_cast<const RangeReader&>(range).get(key).value_or("none");
  };
  const auto ran = hosts.wait<void>(
      [&](auto done) { replica->query(**calls, {.level = level, .timeout = 10s}, query, std::move(done)); });
  return ran ? Result<std::string>(value) : std::unexpected(ran.error());
}

inline Result<std::string> call_for_key(VirtualHosts& hosts, VirtualHosts::Remote& client, client::RequestKind kind,
                                        const std::string& key, const std::string& body, Duration timeout = 20s) {
  return hosts.wait<std::string>([&](auto done) { client.call_for_key(kind, key, body, timeout, std::move(done)); });
}

// How many keys of this kind a host's database has.
inline std::size_t count_stored(VirtualHosts& hosts, std::uint64_t id, multi::RangeTag tag = multi::RangeTag::data) {
  const sim::SimRanges::Keys& keys = hosts.server(id).ranges.keys();
  const RangeDatabase::Span span = multi::span_of(tag);
  return static_cast<std::size_t>(std::distance(keys.lower_bound(span.begin), keys.lower_bound(span.end)));
}

inline std::optional<CheckOutcome> verify_range(VirtualHosts& hosts, std::uint64_t id, std::uint64_t group) {
  const auto check =
      hosts.wait<StateCheck>([&](Completion<StateCheck> done) { hosts.begin_check(id, group, 20s, std::move(done)); });
  return check ? std::optional(check->outcome) : std::nullopt;
}

// The parameter is HostOptions::threads.
class RangesTest : public BackupTest {
 protected:
  // Range 1 has all keys, on hosts 1 to 3.
  void found_range(std::uint64_t hosts = 3, std::uint64_t split_bytes = 0) {
    found(hosts, with_ranges(split_bytes));
    const auto created = create(new_range(1));
    ASSERT_TRUE(created) << created.error().message;
  }
  std::string run(std::uint64_t id, std::uint64_t group, const std::string& command) {
    return word_of(submit_on(*this, id, group, command));
  }
  std::string read(std::uint64_t id, std::uint64_t group, const std::string& key) {
    return word_of(read_on(*this, id, group, key));
  }
  std::string run(Remote& client, const std::string& key, const std::string& command) {
    return word_of(call_for_key(*this, client, client::RequestKind::command, key, command));
  }
  std::string read(Remote& client, const std::string& key) {
    return word_of(call_for_key(*this, client, client::RequestKind::read, key, key));
  }
  void make_leader(std::uint64_t id, std::uint64_t group) {
    ASSERT_TRUE(poll_until([&] {
      if (leader_of(group) != id && replica(id, group)->node() != nullptr)
        replica(id, group)->node()->transfer_leadership(NodeId(id), {});
      return leader_of(group) == id;
    }));
  }
  // Writes the key until the log on this host has lost all entries that it has now.
  void outlast_log(std::uint64_t id, std::uint64_t group, const std::string& key) {
    ASSERT_EQ(run(id, group, "del " + key), "");
    const Index end = replica(id, group)->raft()->log().last().index;
    for (int count = 0; replica(id, group)->raft()->log().base().index <= end; ++count) {
      ASSERT_LT(count, 100);
      ASSERT_EQ(run(id, group, "set " + key + " " + std::string(6000, 'x')), "");
      run_for(200ms);
    }
    ASSERT_EQ(run(id, group, "del " + key), "");
  }
  // All hosts lose their power, and all that their databases have not flushed.
  void restart_all() {
    for (std::uint64_t id = 1; id <= size(); ++id) {
      if (is_up(id)) cut_power(id);
      server(id).ranges.set_keeps_unflushed(false);
    }
    for (std::uint64_t id = 1; id <= size(); ++id)
      start(id);
  }
  bool comes_to_store(std::uint64_t id, std::size_t keys) {
    return poll_until(
        [&] { return count_stored(*this, id) == keys && count_stored(*this, id, multi::RangeTag::garbage) == 0; });
  }
};

}  // namespace keel::test
