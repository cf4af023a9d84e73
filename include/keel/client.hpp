// For programs outside the cluster: submits commands to its replicas and reads from them, over TCP.
#pragma once

#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <boost/asio/io_context.hpp>

#include "keel/asio/use_completion.hpp"
#include "keel/client/key_consumer.hpp"
#include "keel/client/range_answer.hpp"
#include "keel/follow.hpp"
#include "keel/node/node.hpp"
#include "keel/port/call_options.hpp"
#include "keel/port/future.hpp"
#include "keel/transport/tls_options.hpp"

namespace keel {

// What `Client::open` needs. The first two members are required.
struct ClientOptions {
  // Where the replicas listen for clients ("host:port", ClientPortOptions::listen). Name all of them: the client uses
  // the leader, and any other one while that is lost. Of a keel::Host's cluster, one that is up is enough: the client
  // asks it for the others.
  std::vector<std::string> servers = {};
  // The cluster's name (ReplicaOptions::cluster).
  std::string cluster = {};
  // A file with the token that the replicas require of clients on other machines.
  std::string token_file = {};
  // Each command is applied once, and in the order of submission; on hosts, that order holds within each group. For
  // that, the client opens and renews a session, and repeats a command until its timeout. False gives neither order nor
  // repetition, and so does a cluster without sessions: see ReplicaOptions::exactly_once.
  bool exactly_once = true;
  // Receives a line for each connection that is lost or refused, and for each server that stops answering. Called on
  // the client's thread.
  std::function<void(std::string_view line)> log = {};
  // `{.directory = "certs"}`. Each server's certificate must name its host in `servers`. Like the token and the
  // password, the files are read again for each connection.
  TlsOptions tls = {};
  // Signs in with the password in `password_file`; without one, with this user's certificate. If there is neither a
  // user nor a token, the only user's certificate in the directory is shown.
  std::string user = {};
  // A file with the password of `user`.
  std::string password_file = {};
};

// A connection to a cluster, kept for many calls.
//
//   auto client = keel::Client::open({.servers = {"10.0.0.1:7201", "10.0.0.2:7201"}, .cluster = "orders"});
//   if (!client) return report(client.error().message);
//   Result<Applied> bought = client->submit("buy 3").get();
//   Result<std::string> price = client->read("price").get();
//
// Every call is safe from any thread. It returns a future, or takes a callback or any other Asio completion token.
// Callbacks run on the client's thread, so they must not block; never wait for a future there.
//
// The client finds the leader, and looks for it again when the connection is lost, with growing and random pauses.
// Until its timeout a call waits for a server and is repeated, as long as that is safe.
//
// A server that owes an answer and is silent for a second is left for one that answers, and calls that are safe to
// repeat move there. Other commands wait for the silent server until the cluster has replaced it as leader, at most for
// five seconds; then their outcome is unknown.
//
// A restore or recovery begins a new history (HistoryId). The client moves on to a newer one, and from then
// on takes the servers of an older one for unreachable. If the newer one does not come from the client's own, it first
// looks for a leader of its own for at least two seconds. It never moves to a cluster that began empty.
//
// At most 10,000 calls and 64 MiB of commands may be pending; further calls fail with `overloaded`. Groups with few
// pending calls share a reserve of half as much again.
class Client {
  class Core;
  struct Address {
    GroupId group;                        // 0: the servers are replicas, or `key` is set
    std::optional<std::string> key = {};  // of a range
  };

 public:
  // A part of a cluster of hosts (keel/host.hpp): see `group` and `for_key`. Its calls are those of the client, which
  // must outlive it. They have one more error: `not_found` if the group was removed or never created, or no range has
  // the key.
  class Target {
   public:
    // Replicates a command in this part of the cluster, as Client::submit does.
    [[nodiscard]] std::future<Result<Applied>> submit(std::string_view command, CallOptions options = {}) const {
      auto [done, future] = make_future<Applied>();
      begin_submit(*core_, to_, std::string(command), options, std::move(done));
      return std::move(future);
    }
    template <class Token>
    auto submit(std::string_view command, CallOptions options, Token&& token) const {
      return start_call<Applied>(
          loop_of(*core_), share(*core_),
          [to = to_, command = std::string(command), options](Core& core, Completion<Applied> done) mutable {
            begin_submit(core, std::move(to), std::move(command), options, std::move(done));
          },
          std::forward<Token>(token));
    }

    // Asks HostOptions::answer, or for a range RangeOptions::answer.
    [[nodiscard]] std::future<Result<std::string>> read(std::string_view query, ReadOptions options = {}) const {
      auto [done, future] = make_future<std::string>();
      begin_read(*core_, to_, std::string(query), options, std::move(done));
      return std::move(future);
    }
    template <class Token>
    auto read(std::string_view query, ReadOptions options, Token&& token) const {
      return start_call<std::string>(
          loop_of(*core_), share(*core_),
          [to = to_, query = std::string(query), options](Core& core, Completion<std::string> done) mutable {
            begin_read(core, std::move(to), std::move(query), options, std::move(done));
          },
          std::forward<Token>(token));
    }

   private:
    friend class Client;
    Target(Core& core, Address to) : core_(&core), to_(std::move(to)) {}

    Core* core_;
    Address to_;
  };

  // One group, by its id.
  class Group : public Target {
   public:
    // A range loses keys in each split. To follow keys instead, use `for_range`.
    [[nodiscard]] Consumer follow(Index from, FollowOptions options = {}) const;

   private:
    friend class Client;
    Group(Core& core, GroupId id) : Target(core, {id}) {}
  };

  // A span of keys, which may lie in many ranges: see `for_range`. The client must outlive it.
  class Keys {
   public:
    // The same keys, to be read from the last one on.
    [[nodiscard]] Keys reversed() const { return {*core_, keys_, true}; }

    // Asks RangeOptions::answer of the first range with these keys. Its RangeReader::range is only their part in that
    // range. If its last scan has stopped at a limit, RangeAnswer::keys end there.
    // So one loop pages through all keys, each once, whatever is split meanwhile:
    //
    //   for (std::optional<KeyRange> left = keys; left;) {
    //     const RangeAnswer answer = client.for_range(*left).read("list").get().value();
    //     left = answer.rest;
    //   }
    //
    // Each answer is from a moment of its own. HostOptions::authorize gets only the query. Errors: as for `for_key`;
    // `invalid` if the span is empty, or such a scan goes the other way than this read.
    [[nodiscard]] std::future<Result<RangeAnswer>> read(std::string_view query, ReadOptions options = {}) const {
      auto [done, future] = make_future<RangeAnswer>();
      begin_read(*core_, *this, std::string(query), options, std::move(done));
      return std::move(future);
    }
    template <class Token>
    auto read(std::string_view query, ReadOptions options, Token&& token) const {
      return start_call<RangeAnswer>(
          loop_of(*core_), share(*core_),
          [keys = *this, query = std::string(query), options](Core& core, Completion<RangeAnswer> done) mutable {
            begin_read(core, keys, std::move(query), options, std::move(done));
          },
          std::forward<Token>(token));
    }

    // Follows the commands for these keys, across splits and moves. Errors come from the consumer's calls.
    [[nodiscard]] KeyConsumer follow(KeyFollowOptions options) const;

   private:
    friend class Client;
    Keys(Core& core, KeyRange keys, bool is_reversed)
        : core_(&core), keys_(std::move(keys)), is_reversed_(is_reversed) {}

    Core* core_;
    KeyRange keys_;
    bool is_reversed_;
  };

  // Connects at the first call, so it does not matter which servers run now. Errors: `invalid` options; `unsupported`:
  // no TLS in this build.
  static Result<Client> open(ClientOptions options);
  // Runs on your own event loop instead of a new thread. One thread must run the loop; it must outlive the client.
  static Result<Client> open(ClientOptions options, boost::asio::io_context& loop);

  Client(Client&&) noexcept = default;
  Client& operator=(Client&& other) noexcept;
  // Pending calls end with an error, and the session ends; on your own event loop, when that runs next.
  ~Client();

  // Replicates a command and returns the state machine's reply. `outcome_of(error.code)` says what became of a command
  // that failed: with `unknown` it may still be applied; otherwise it never will be. Codes:
  // - `invalid`: no server accepts this client (wrong cluster, token, password, certificate or version), or there are
  //   no sessions;
  // - `denied`: the user's role, or ReplicaOptions::authorize, does not allow it;
  // - `too_large`: longer than ClientPortOptions::max_request_bytes;
  // - `no_leader`, `overloaded`: nobody could take it before the timeout;
  // - `timed_out`, `io` (connection lost), `leadership_lost`: unknown. With `exactly_once` the command was repeated
  //   until the timeout, and is applied before the next one that succeeds, or never;
  // - `reply_lost`: it was applied, but its reply is no longer kept.
  [[nodiscard]] std::future<Result<Applied>> submit(std::string_view command, CallOptions options = {}) {
    return group(0).submit(command, options);
  }
  template <class Token>
  auto submit(std::string_view command, CallOptions options, Token&& token) {
    return group(0).submit(command, options, std::forward<Token>(token));
  }

  // Asks ClientPortOptions::answer on a replica, and returns what it returns. Unless `options` ask for less, its state
  // holds every write that was acknowledged before this call. Errors: as for `submit`; repeating a read is always safe.
  [[nodiscard]] std::future<Result<std::string>> read(std::string_view query, ReadOptions options = {}) {
    return group(0).read(query, options);
  }
  template <class Token>
  auto read(std::string_view query, ReadOptions options, Token&& token) {
    return group(0).read(query, options, std::forward<Token>(token));
  }

  // Follows the commands that the cluster executes, from the index `from` on; 0 and 1 both mean the beginning. Any
  // server will do, and another one takes over when it is lost. Each consumer has a connection of its own. Errors come
  // from its calls.
  [[nodiscard]] Consumer follow(Index from, FollowOptions options = {});

  // If the servers are hosts: `client.group(7).submit("buy 3")`. The client finds each group's leader among `servers`,
  // also after a move, and has one connection to a host for all groups. With `exactly_once` it keeps a session with
  // each group. Costs nothing, and checks nothing.
  [[nodiscard]] Group group(std::uint64_t id) { return {*core_, GroupId(id)}; }
  // If the hosts have ranges: `client.for_key("pear").submit("buy pear")`. Each call goes to the range that has the
  // key, and is repeated in the new one after a split. It ends with `wrong_range` if it uses a key of another range
  // too, and with `rejected` as RangeOptions::execute says. With `exactly_once` a command is applied once and in its
  // order, also across splits.
  [[nodiscard]] Target for_key(std::string_view key) { return {*core_, {GroupId(), std::string(key)}}; }
  // Likewise for a span of keys: `client.for_range({"a", "m"}).read("list")`.
  [[nodiscard]] Keys for_range(KeyRange keys) { return {*core_, std::move(keys), false}; }

 private:
  explicit Client(std::shared_ptr<Core> core);
  static Result<Client> open_on(boost::asio::io_context* loop, ClientOptions options);
  static void begin_submit(Core& core, Address to, std::string command, CallOptions options, Completion<Applied> done);
  static void begin_read(Core& core, Address to, std::string query, const ReadOptions& options,
                         Completion<std::string> done);
  static void begin_read(Core& core, const Keys& keys, std::string query, const ReadOptions& options,
                         Completion<RangeAnswer> done);
  static boost::asio::io_context::executor_type loop_of(const Core& core);
  static std::shared_ptr<Core> share(Core& core);
  void close();

  std::shared_ptr<Core> core_;
};

}  // namespace keel
