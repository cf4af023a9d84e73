// This port never retries a request, because only the client can go to another server. It names the leader by id,
// because addresses differ behind NAT.
#include "server/ports/client_port.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "client/credentials.hpp"
#include "client/frame_connection.hpp"
#include "client/groups/poll_protocol.hpp"
#include "client/groups/range_protocol.hpp"
#include "client/groups/span_protocol.hpp"
#include "client/known_history.hpp"
#include "core/base/text.hpp"
#include "core/base/timeout.hpp"
#include "core/base/try.hpp"
#include "node/identity/founding_number.hpp"
#include "node/identity/history_rank.hpp"
#include "server/access/list_confirmer.hpp"
#include "server/ports/port_access.hpp"
#include "server/ports/reply_window.hpp"

namespace keel {
namespace {

constexpr PortNames client_port{
    .users = "clients", .token_option = "`ClientPortOptions::token_file`", .token_role = UserRole::write};
constexpr std::string_view client_port_name = "the port for clients";
constexpr std::size_t max_client_handshakes = 256;

// The client tries again, perhaps with renewed credentials, and then learns the reason.
constexpr const char* rights_changed = "this client's rights have changed while its request waited; try again";

// All connections together may have this many bytes of replies to send. Beyond that, a connection keeps only what fits
// into its ReplyWindow. Only replies that are far larger than expected get there, if their client stops reading.
constexpr std::size_t max_unsent_reply_bytes = 256u << 20;
constexpr Duration widening_interval = std::chrono::milliseconds(100);

constexpr Duration sweep_interval = std::chrono::seconds(5);
constexpr int sweeps_to_greet = 2;
constexpr int sweeps_of_silence = 12;  // clients send something every few seconds

// What a request needs, and what the audit log calls it.
struct ClientRight {
  AccessRequest::Kind kind;
  UserRole role;
  std::string_view name;
};

ClientRight right_for(client::RequestKind kind) {
  using Kind = client::RequestKind;
  switch (kind) {
    case Kind::read: return {AccessRequest::Kind::query, UserRole::read, "query"};
    case Kind::follow: return {AccessRequest::Kind::follow, UserRole::read, "read of the log"};
    case Kind::snapshot: return {AccessRequest::Kind::snapshot, UserRole::read, "read of a snapshot"};
    case Kind::hold: return {AccessRequest::Kind::hold, UserRole::write, "hold on the log"};
    default: return {AccessRequest::Kind::command, UserRole::write, "command"};
  }
}

}  // namespace

class ClientPort::Connection final : public client::FrameConnection {
 public:
  Connection(ClientPort& port, std::unique_ptr<net::Stream> stream)
      : FrameConnection(port.parts_.platform.executor(), std::move(stream)), port_(port) {}
  void start() { receive(); }
  // Checks the client's credentials again. A client that is refused now gets its pending answers, and is then
  // disconnected.
  void recheck();

  using FrameConnection::unsent_bytes;
  [[nodiscard]] bool is_known() const { return is_known_; }
  [[nodiscard]] bool has_calls() const { return pending_ > pending_of_consumers_; }
  // Call once per sweep. Returns whether the client has been silent for too many sweeps.
  [[nodiscard]] bool is_silent() {
    ++quiet_sweeps_;
    return is_known_ ? pending_ == window_.held() && quiet_sweeps_ > sweeps_of_silence
                     : quiet_sweeps_ > sweeps_to_greet;
  }

 private:
  struct Pending {
    std::size_t bytes;
    bool is_of_consumer;
    bool is_query;
    UserRole role = UserRole::none;  // the caller's role when the request was authorized
    bool closes_session = false;
    bool is_in_window = false;  // a command or a query
  };

  void on_frame(ByteView frame) override {
    if (!is_known_) return greet(frame);
    auto request = client::decode<client::Request>(frame);
    request ? handle(std::move(*request)) : fail_with(request.error());
  }
  void on_end(const Error&) override { port_.remove(*this); }
  void on_received() override {
    if (is_known_) quiet_sweeps_ = 0;
  }
  void on_sent() override {
    on_received();
    release_held();
    leave_if_expelled();
  }
  // A client that does not read its replies cannot send more.
  [[nodiscard]] bool may_receive() const override {
    const std::size_t most = port_.options_.max_request_bytes;
    return !signing_in_ && !is_expelled_ && pending_ <= client::max_requests && pending_bytes_ <= most &&
           unsent_bytes() < most;
  }

  void greet(ByteView frame);
  void welcome(const client::Hello& hello, const Result<Login>& login);
  void refuse(const Error& why) { send(client::Welcome{.refusal = why.code, .reason = why.message}); }
  void leave_if_expelled();
  [[nodiscard]] Result<void> authorize(const client::Request& request);
  void handle(client::Request request);
  void hold(client::Request request, Pending pending);
  void widen_later();
  void release_held() {
    if (!is_closed()) window_.release();
  }
  void begin(client::Request request, Pending pending);
  [[nodiscard]] std::optional<ReadOptions> confirmation_for(const client::Request& request) const;
  void confirm_list(ReadOptions how, Pending pending, std::uint64_t id, Task then);
  void serve(client::Request request, Pending pending);
  void served(Pending pending, client::Answer result);
  void refuse(Pending pending, std::uint64_t id, ErrorCode code, std::string why) {
    answer(pending, {.id = id, .leader = port_.service_.leader(), .error = code, .body = std::move(why)});
  }
  void follow_list() {
    if (list_version_ != port_.parts_.guard.list_version()) recheck();
  }
  [[nodiscard]] bool serves_groups() const { return port_.parts_.responder != nullptr; }
  [[nodiscard]] bool may_lose_access() const { return may_be_shut_out(login_, port_.rules_, port_.parts_.guard); }
  void announce_history();
  [[nodiscard]] bool has_unrecorded_source(const HistoryRecord& history) const;
  [[nodiscard]] const char* history_mismatch_reason() const;
  void answer(Pending request, client::Answer answer);

  ClientPort& port_;
  bool is_known_ = false;  // the client's Hello was accepted
  bool is_expelled_ = false;
  Login login_;
  Caller caller_;
  std::uint64_t list_version_ = 0;  // the Guard::list_version at which `caller_` was checked
  std::size_t confirming_ = 0;      // requests that wait in `confirm_list`
  net::Worker::Ticket signing_in_;
  std::uint64_t wanted_history_ = 0;        // the history that the client's requests are meant for; 0: any
  std::optional<HistoryRecord> announced_;  // empty unless the client has asked
  int quiet_sweeps_ = 0;
  std::size_t pending_ = 0;
  std::size_t pending_bytes_ = 0;
  std::size_t pending_of_consumers_ = 0;
  ReplyWindow window_{[this] { return unsent_bytes(); }};
};

// A client that is refused closes the connection itself, so that it surely sees the reason.
void ClientPort::Connection::greet(ByteView frame) {
  const auto hello = client::decode<client::Hello>(frame);
  if (!hello && hello.error().code != ErrorCode::wrong_version) return fail_with(hello.error());
  if (!hello) return refuse(hello.error());
  Login login{.proof = proof(), .from = stream().remote()};
  const auto given = client::user_password_in(hello->token);
  if (!given) login.token = hello->token;
  // No password is hashed for a caller who is refused anyway.
  if (!given || !port_.parts_.guard.identify(login, port_.rules_)) return welcome(*hello, login);
  signing_in_ = port_.parts_.guard.sign_in(std::move(login), given->user, given->password,
                                           [this, hello = *hello](const Result<Login>& signed_in) {
                                             const auto self = shared_from_this();
                                             signing_in_.reset();
                                             if (is_closed()) return;
                                             welcome(hello, signed_in);
                                             receive();
                                           });
}

// Refused credentials are reported as `invalid`, because clients of every release know that code.
void ClientPort::Connection::welcome(const client::Hello& hello, const Result<Login>& login) {
  auto caller = login ? port_.identify(*login) : std::unexpected(login.error());
  if (!caller) {
    port_.parts_.guard.audit().refusal(client_port_name, stream().remote(), caller.error().message);
    return refuse({ErrorCode::invalid, caller.error().message.substr(0, client::max_text_bytes)});
  }
  if (const auto admitted = port_.admit(hello); !admitted) return refuse(admitted.error());
  login_ = *login;
  caller_ = std::move(*caller);
  is_known_ = true;
  reader_.set_longest(port_.options_.max_request_bytes + client::max_overhead_bytes);
  send(client::Welcome{.node = port_.parts_.node.raft().options().id,
                       .leader = port_.service_.leader(),
                       .max_request_bytes = port_.options_.max_request_bytes});
}

void ClientPort::Connection::recheck() {
  list_version_ = port_.parts_.guard.list_version();
  if (!is_known_ || is_expelled_) return;
  auto caller = port_.identify(login_);
  if (caller) {
    caller_ = std::move(*caller);
    return;
  }
  port_.parts_.guard.audit().refusal(client_port_name, login_.from,
                                     "closing its connection: " + caller.error().message);
  is_expelled_ = true;
  leave_if_expelled();
}

// The connection is closed in a later turn, so that the last answer is sent first.
void ClientPort::Connection::leave_if_expelled() {
  if (!is_expelled_ || pending_ > 0) return;
  after(Duration(), [this] {
    if (unsent_bytes() == 0) fail_with({ErrorCode::denied, "the client is not allowed any more"});
  });
}

Result<void> ClientPort::Connection::authorize(const client::Request& request) {
  using Kind = client::RequestKind;
  if (request.kind == Kind::ping) return {};
  const ClientRight right = right_for(request.kind);
  std::string name;
  if (request.kind == Kind::hold)
    name = client::decode_follow_request(request.body).value_or(client::FollowRequest()).name;
  const std::string_view text = client::is_of_consumer(request.kind) ? name : client::text_in(request);
  AccessRequest asked{caller_, right.kind, text, request.group.value()};
  const bool is_keels_own = request.kind == Kind::session || client::asks_for_range(request);
  auto allowed = is_keels_own ? check_role(caller_, right.role) : port_.parts_.guard.authorize(asked, right.role);
  const auto poll = client::is_poll(request) ? client::poll_in(request).value_or(client::Poll()) : client::Poll();
  for (auto each = poll.ranges.begin(); allowed && each != poll.ranges.end(); ++each) {
    asked.group = each->group.value();
    allowed = port_.parts_.guard.authorize(asked, right.role);
  }
  if (!allowed) {
    port_.parts_.guard.audit().refusal(
        client_port_name, login_.from,
        fmt::format("a {} of {}{}: {}", right.name, who_is(caller_),
                    asked.group == 0 ? "" : fmt::format(" in group {}", asked.group), allowed.error().message));
  }
  return allowed;
}

void ClientPort::Connection::announce_history() {
  const Node& node = port_.parts_.node;
  announced_ = node.history();
  NodeId leader = node.status().state == NodeState::running ? node.raft().leader() : nobody;
  if (leader == nobody && port_.service_.leads_a_group()) leader = node.raft().options().id;
  HistoryRecord history = *announced_;
  // A client moves only to a history that has a source. Entry 1 holds no command, so this promises consumers nothing.
  if (history_mismatch_reason() != nullptr && has_unrecorded_source(history)) history.shared_until = Index(1);
  send(client::history_answer(history, leader));
}

// Hosts are restored by importing their groups into a new cluster. At format level 2, a restore that keeps its position
// shows only in its number.
bool ClientPort::Connection::has_unrecorded_source(const HistoryRecord& history) const {
  if (has_source(history)) return false;
  const std::uint32_t level = port_.parts_.node.raft().configurations().current()->format_level;
  return (level >= format_with_directories && looks_restored(history.id.number)) || port_.service_.has_imported_group();
}

// Null if the client's requests are meant for this node's history.
const char* ClientPort::Connection::history_mismatch_reason() const {
  if (wanted_history_ == 0) return nullptr;
  const std::uint64_t own = port_.parts_.node.history().id.number;
  if (own == wanted_history_) return nullptr;
  return own == 0
             ? "this replica has not heard from a leader yet which history its cluster has"
             : "this replica has another history than the client: one of them is from before a restore or recovery";
}

void ClientPort::Connection::handle(client::Request request) {
  if (const auto wanted = client::history_in(request)) {
    wanted_history_ = *wanted;
    return announce_history();
  }
  const Pending pending{
      .bytes = request.body.size(),
      .is_of_consumer = client::is_of_consumer(request.kind),
      .is_query = request.kind == client::RequestKind::read,
      .closes_session = request.kind == client::RequestKind::session && request.session != 0,
      .is_in_window = request.kind == client::RequestKind::command || request.kind == client::RequestKind::read};
  ++pending_;
  pending_bytes_ += pending.bytes;
  pending_of_consumers_ += pending.is_of_consumer ? 1 : 0;
  !pending.is_in_window || window_.try_begin() ? begin(std::move(request), pending) : hold(std::move(request), pending);
}

// The connection goes on reading, because its client needs answers to its pings.
void ClientPort::Connection::hold(client::Request request, Pending pending) {
  if (window_.held() == 0) widen_later();
  window_.hold([this, pending, since = executor().now(), request = std::move(request)]() mutable {
    if (is_closed()) return;
    request.timeout = bounded_timeout(request.timeout) - (executor().now() - since);
    if (request.timeout > Duration()) return begin(std::move(request), pending);
    refuse(pending, request.id, ErrorCode::overloaded, "timed out while earlier replies were being sent");
  });
}

void ClientPort::Connection::widen_later() {
  after(widening_interval, [this] {
    const auto self = shared_from_this();
    window_.widen_if_still();
    if (window_.held() > 0) widen_later();
    release_held();
  });
}

void ClientPort::Connection::begin(client::Request request, Pending pending) {
  const auto how = confirmation_for(request);
  if (!how) return serve(std::move(request), pending);
  const std::uint64_t id = request.id;
  confirm_list(*how, pending, id,
               [this, pending, request = std::move(request)]() mutable { serve(std::move(request), pending); });
}

// The options for the read after which this node's access list is new enough to authorize the request; empty if the
// list is new enough already.
//
// A replica has the list in the same log as the commands. So its list is as new as any state that it shows, and what a
// deposed leader appends is never committed. A host has the list in its catalogue, which may lag behind a group.
std::optional<ReadOptions> ClientPort::Connection::confirmation_for(const client::Request& request) const {
  using Kind = client::RequestKind;
  if (!may_lose_access() || request.kind == Kind::ping) return std::nullopt;
  const Node& node = port_.parts_.node;
  ReadOptions how{.timeout = request.timeout / 2};
  if (has_incomplete_list(node) || request.kind == Kind::hold) return how;
  if (client::is_of_consumer(request.kind)) return std::nullopt;
  if (request.kind == Kind::read) {
    if (!serves_groups() || request.level == ReadLevel::local) return std::nullopt;
    how.level = request.level;
    how.max_age = request.max_age;
    return how;
  }
  const bool appends_itself = !serves_groups() && node.raft().role() == RoleName::leader;
  if (appends_itself && confirming_ == 0) return std::nullopt;  // no command overtakes another
  return how;
}

// Nothing has been done yet, so the client may repeat even a command elsewhere.
void ClientPort::Connection::confirm_list(ReadOptions how, Pending pending, std::uint64_t id, Task then) {
  Node& node = port_.parts_.node;
  const Duration longest = 2 * node.raft().options().election_timeout;
  how.timeout = std::min(how.timeout.value_or(longest), longest);
  ++confirming_;
  // A client closes its session and leaves without waiting for the answer.
  const auto kept = pending.closes_session ? shared_from_this() : nullptr;
  node.read(how, [this, weak = weak_from_this(), kept, pending, id,
                  then = std::move(then)](const Result<Index>& read) mutable {
    const auto self = weak.lock();
    if (self == nullptr || (is_closed() && (kept == nullptr || !read))) return;
    --confirming_;
    if (read) return then();
    refuse(pending, id, ErrorCode::no_leader, "cannot confirm the list of users: " + read.error().message);
  });
}

void ClientPort::Connection::serve(client::Request request, Pending pending) {
  const auto refuse = [&](ErrorCode code, std::string why) { this->refuse(pending, request.id, code, std::move(why)); };
  follow_list();
  if (is_expelled_) return refuse(ErrorCode::no_leader, rights_changed);
  pending.role = caller_.role;
  if (port_.is_closing_ && request.kind != client::RequestKind::ping)
    return answer(pending, {.id = request.id, .error = ErrorCode::stopping, .body = "this replica is closing"});
  if (auto allowed = authorize(request); !allowed) return refuse(ErrorCode::denied, allowed.error().message);
  if (const char* why = history_mismatch_reason(); why != nullptr && request.kind != client::RequestKind::ping)
    return refuse(ErrorCode::no_leader, why);
  if (request.group != GroupId() && !serves_groups())
    return refuse(ErrorCode::invalid, "this server is no keel::Host, and has no groups");
  const bool is_hold_of_group = request.kind == client::RequestKind::hold && serves_groups();  // its answer is empty
  if (pending.is_of_consumer && !is_hold_of_group && pending_of_consumers_ > client::max_consumer_requests)
    return refuse(ErrorCode::overloaded, "earlier requests of this consumer are pending");
  port_.service_.handle(std::move(request), [weak = weak_from_this(), pending](client::Answer answer) {
    if (const auto self = weak.lock()) static_cast<Connection&>(*self).served(pending, std::move(answer));
  });
}

// A consumer may have waited for its batch, so a host confirms its list afterwards.
void ClientPort::Connection::served(Pending pending, client::Answer result) {
  const bool must_confirm = pending.is_of_consumer && serves_groups() && may_lose_access();
  if (!must_confirm || result.error || is_closed()) return answer(pending, std::move(result));
  const std::uint64_t id = result.id;
  confirm_list({}, pending, id,
               [this, pending, result = std::move(result)]() mutable { answer(pending, std::move(result)); });
}

void ClientPort::Connection::answer(Pending request, client::Answer answer) {
  if (!is_closed()) follow_list();
  --pending_;
  pending_bytes_ -= request.bytes;
  pending_of_consumers_ -= request.is_of_consumer ? 1 : 0;
  const auto replace = [&](ErrorCode code, std::string why) {
    answer = {.id = answer.id, .leader = answer.leader, .error = code, .body = std::move(why)};
  };
  const std::size_t size = answer.body.size();
  if (request.is_in_window) window_.answered(size);
  if (request.is_of_consumer && is_expelled_) {  // a consumer must not get commands from after its revocation
    replace(ErrorCode::denied, std::string(client::expelled_text));
  } else if ((request.is_query || request.is_of_consumer) && (is_expelled_ || caller_.role < request.role)) {
    replace(ErrorCode::no_leader, rights_changed);
  } else if (size > client::max_body_bytes + (request.is_of_consumer ? client::max_batch_overhead : 0)) {
    replace(ErrorCode::unsupported,
            fmt::format("the reply has {} bytes, and clients can get at most {}", size, client::max_body_bytes));
  } else if (unsent_bytes() > 0 && unsent_bytes() + size > ReplyWindow::max_bytes &&
             port_.unsent_bytes() + size > max_unsent_reply_bytes) {
    replace(ErrorCode::timed_out, "the client reads its replies too slowly");
  }
  if (announced_ && !is_closed() && *announced_ != port_.parts_.node.history()) announce_history();
  send(answer);
  release_held();
  receive();
}

ClientPort::ClientPort(const ClientPortOptions& options, Parts parts, const PortRules& rules)
    : options_(options),
      parts_(std::move(parts)),
      rules_(rules),
      subscription_(parts_.guard.subscribe([this] {
        for (const auto& connection : connections_)
          connection->recheck();
      })),
      own_service_(parts_.node, parts_.machine, parts_.platform.executor(), options.answer),
      quota_(
          parts_.platform.executor(), parts_.platform.network().descriptors(),
          {.clients = [this] { return clients(); },
           .disconnect = [this](std::size_t count) { disconnect(count); },
           .warn = [this](const std::string& line) { parts_.log.write(LogSubject::client, LogLevel::warn, line); }}) {}

Result<std::unique_ptr<ClientPort>> ClientPort::open(const ClientPortOptions& options, Parts parts) {
  if (options.max_request_bytes == 0 || options.max_request_bytes > client::max_body_bytes) {
    return cannot_listen(options.listen, client_port,
                         fmt::format("`ClientPortOptions::max_request_bytes` is {}, and must be from 1 to {}",
                                     options.max_request_bytes, client::max_body_bytes));
  }
  KEEL_ASSIGN(auto address,
              guard_address(parts.platform, parts.guard, options.listen, options.token_file, client_port));
  std::unique_ptr<ClientPort> port(new ClientPort(options, std::move(parts), *address.rules));
  const auto accepted = port->parts_.guard.accepting(
      {std::string(client_port_name), max_client_handshakes},
      [raw = port.get()](std::unique_ptr<net::Stream> stream) { raw->add(std::move(stream)); });
  auto listener = port->parts_.platform.network().listen(address.numeric, {accepted});
  if (!listener) return cannot_listen(options.listen, client_port, listener.error().message);
  port->address_ = (*listener)->address().text();
  port->listener_ = std::move(*listener);
  port->sweep();
  return port;
}

void ClientPort::stop() {
  listener_.reset();
  sweep_timer_.cancel();
  quota_.stop();
  for (const auto& connection : std::exchange(connections_, {})) {
    connection->flush();
    connection->close();
  }
}

// Unauthenticated connections cannot keep others out: the oldest of them is closed to make room.
void ClientPort::add(std::unique_ptr<net::Stream> stream) {
  const auto is_stranger = [](const auto& connection) { return !connection->is_known(); };
  const std::size_t waiting = connections_.size() - clients();
  const std::size_t surplus = parts_.platform.network().descriptors().surplus_waiting(waiting);
  for (std::size_t left = waiting; left > std::min(waiting - surplus, max_unauthenticated - 1); --left) {
    const auto oldest = std::ranges::find_if(connections_, is_stranger);
    (*oldest)->close();
    connections_.erase(oldest);
  }
  connections_.push_back(std::make_shared<Connection>(*this, std::move(stream)));
  connections_.back()->start();
}

void ClientPort::remove(const Connection& connection) {
  std::erase_if(connections_, [&](const auto& each) { return each.get() == &connection; });
}

Result<Caller> ClientPort::identify(const Login& login) const {
  auto caller = parts_.guard.identify(login, rules_);
  if (!caller) {
    if (caller.error().code == wrong_token) return fail(ErrorCode::denied, "wrong token: `ClientOptions::token_file`");
    if (caller.error().code == ErrorCode::unsupported) caller.error().message += " (`ClientOptions::tls`)";
    return caller;
  }
  if (caller->kind == Caller::Kind::anonymous && caller->role == UserRole::none) {
    if (login.proof.certificate) return fail(ErrorCode::denied, names_nobody(*login.proof.certificate));
    if (rules_.tokens.empty())
      return fail(ErrorCode::denied, "a user's certificate or password is required: set `ClientOptions::user`");
    return fail(ErrorCode::denied, fmt::format("a token is required: set `ClientOptions::token_file`{}",
                                               parts_.guard.has_tls() ? ", or `ClientOptions::user`" : ""));
  }
  KEEL_TRY(check_role(*caller, UserRole::read));
  return caller;
}

Result<void> ClientPort::admit(const client::Hello& hello) {
  if (hello.cluster != parts_.cluster) {
    return fail(ErrorCode::wrong_cluster,
                fmt::format("this is cluster \"{}\": correct `ClientOptions::cluster`, or the address",
                            escape_controls(parts_.cluster)));
  }
  if (clients() < options_.max_connections) return quota_.admit();
  return fail(ErrorCode::overloaded,
              fmt::format("{} clients are connected (limit: `ClientPortOptions::max_connections`)", clients()));
}

// The newest clients go first. Those with calls in progress go last, because they would not learn the outcome.
void ClientPort::disconnect(std::size_t count) {
  std::vector<std::shared_ptr<Connection>> chosen;
  for (const bool has_calls : {false, true}) {
    for (auto at = connections_.rbegin(); at != connections_.rend() && chosen.size() < count; ++at) {
      if ((*at)->is_known() && (*at)->has_calls() == has_calls) chosen.push_back(*at);
    }
  }
  for (const auto& connection : chosen) {
    connection->flush();
    connection->close();
    remove(*connection);
  }
}

std::size_t ClientPort::clients() const {
  return static_cast<std::size_t>(std::ranges::count_if(connections_, &Connection::is_known));
}

std::size_t ClientPort::unsent_bytes() const {
  std::size_t bytes = 0;
  for (const auto& connection : connections_)
    bytes += connection->unsent_bytes();
  return bytes;
}

void ClientPort::sweep() {
  std::erase_if(connections_, [](const auto& connection) {
    if (!connection->is_silent()) return false;
    connection->close();
    return true;
  });
  sweep_timer_.after(sweep_interval, [this] { sweep(); });
}

}  // namespace keel
