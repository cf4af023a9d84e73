#include "client/service.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "client/groups/span_protocol.hpp"
#include "core/base/byte_text.hpp"
#include "core/base/timeout.hpp"
#include "keel/port/session_machine.hpp"
#include "node/node_internals.hpp"
#include "runtime/machine/stack.hpp"

namespace keel::client {
namespace {

constexpr Duration look_at_queries_after = std::chrono::milliseconds(500);

}  // namespace

void WaitingQueries::run(ReadPoint point, Query query, Completion<std::string> done) {
  const auto self = shared_from_this();  // the query may close the replica
  const auto call = std::make_shared<Call>();
  call->done = std::move(done);
  const std::uint64_t number = ++last_number_;
  machine_.run_read_query(
      point,
      [call, query = std::move(query)](ReadPoint) mutable {
        if (!call->is_claimed.exchange(true)) call->result = query();
      },
      [weak = weak_from_this(), call, number] {
        if (const auto queries = weak.lock()) queries->waiting_.erase(number);
        if (call->done) std::exchange(call->done, nullptr)(std::move(call->result));
      });
  if (!call->done) return;
  waiting_[number] = call;
  look_later();
}

// The node refuses a local read only if its query would wait in vain. A node that has stopped has destroyed all calls.
void WaitingQueries::look_later() {
  if (std::exchange(is_looking_, true)) return;
  executor_.at(executor_.now() + look_at_queries_after, [weak = weak_from_this()] {
    const auto self = weak.lock();
    if (self == nullptr) return;
    self->is_looking_ = false;
    std::erase_if(self->waiting_, [](const auto& each) { return each.second.expired(); });
    if (self->waiting_.empty()) return;
    self->look_later();
    self->node_.read({.level = ReadLevel::local, .timeout = look_at_queries_after}, [weak](const Result<Index>& read) {
      const auto queries = weak.lock();
      if (queries != nullptr && !read && read.error().code == ErrorCode::no_leader) queries->refuse_all(read.error());
    });
  });
}

void WaitingQueries::refuse_all(const Error& why) {
  for (const auto& [number, weak] : std::exchange(waiting_, {})) {
    const auto call = weak.lock();
    if (call != nullptr && !call->is_claimed.exchange(true)) std::exchange(call->done, nullptr)(std::unexpected(why));
  }
}

namespace {

constexpr Duration longest_follow_wait = std::chrono::seconds(10);  // the node keeps a call whose client has left

Result<std::string> run_user_query(const Service::AnswerQuery& answer, std::string_view query) {
  try {
    return answer(query);
  } catch (const std::exception& thrown) {
    return fail(ErrorCode::invalid, std::string("the server could not answer: ") + thrown.what());
  } catch (...) {
    return fail(ErrorCode::invalid, "the server could not answer");
  }
}

}  // namespace

Service::Service(Node& node, StateMachine& machine, Executor& executor, AnswerQuery answer, std::size_t host_bytes,
                 NodeSource::JudgeSplit judge)
    : node_(node),
      queries_(std::make_shared<WaitingQueries>(node, machine, executor)),
      has_sessions_(has_sessions(machine)),
      answer_(std::make_shared<const AnswerQuery>(std::move(answer))),
      source_(node, host_bytes, std::move(judge)) {}

void Service::handle(Request request, Reply reply) {
  switch (request.kind) {
    case RequestKind::ping: return reply({.id = request.id, .leader = leader()});
    case RequestKind::command:
    case RequestKind::session: return submit(request, std::move(reply));
    case RequestKind::read: return read(std::move(request), answer_, std::move(reply));
    case RequestKind::follow:
    case RequestKind::hold:
    case RequestKind::snapshot: return serve_consumer(request, std::move(reply));
  }
}

// A client goes on without a session after `invalid`: see `says_no_sessions`.
Result<void> Service::check_sessions(bool opens_or_closes) const {
  const SessionSupport support = has_sessions_ ? NodeInternals::session_support(node_) : SessionSupport::no;
  if (support == SessionSupport::yes) return {};
  if (support == SessionSupport::not_known_yet)
    return fail(ErrorCode::no_leader, "this node is still catching up with its cluster; try again");
  return fail(opens_or_closes ? ErrorCode::invalid : ErrorCode::session_expired,
              (has_sessions_ ? sessions_need_level_error() : no_sessions_error()).message);
}

void Service::submit(const Request& request, Reply reply) {
  const bool opens_or_closes = request.kind == RequestKind::session;
  const bool has_session = opens_or_closes || request.session != 0;
  if (auto usable = has_session ? check_sessions(opens_or_closes) : Result<void>(); !usable)
    return reply(refusal(request.id, usable.error()));
  SubmitOptions options{.kind = opens_or_closes ? EntryKind::session : EntryKind::command,
                        .timeout = bounded_timeout(request.timeout),
                        .session = request.session,
                        .sequence = request.sequence};
  // A leader's port has judged the command by its own access list, so the command must not reach a later leader.
  if (node_.raft().role() == RoleName::leader) options.expected_term = node_.raft().term();
  node_.submit(as_bytes(request.body), std::move(options),
               [this, id = request.id, has_session, reply = std::move(reply)](Result<Applied> done) mutable {
                 if (!done) return reply(refusal(id, done.error()));
                 auto text = has_session ? session_reply(std::move(done->reply)) : std::move(done->reply);
                 if (!text) return reply(refusal(id, text.error()));
                 reply({.id = id, .leader = leader(), .position = done->position, .body = std::move(*text)});
               });
}

void Service::read(Request request, std::shared_ptr<const AnswerQuery> answer, Reply reply) {
  if (!*answer) {
    const std::string options = request.group == GroupId() ? "ClientPortOptions" : "HostOptions";
    return reply(refusal(request.id, {ErrorCode::invalid, "this server answers no reads: " + options + "::answer"}));
  }
  auto query = [answer = std::move(answer), text = std::move(request.body)] { return run_user_query(*answer, text); };
  node_.read(
      {.level = request.level, .max_age = request.max_age, .timeout = bounded_timeout(request.timeout)},
      [this, id = request.id, query = std::move(query), reply = std::move(reply)](const Result<Index>& ready) mutable {
        if (!ready) return reply(refusal(id, ready.error()));
        run_query({*ready, node_.log_time()}, id, std::move(query), std::move(reply));
      });
}

void Service::run_query(ReadPoint point, std::uint64_t id, WaitingQueries::Query query, Reply reply) {
  queries_->run(point, std::move(query), [this, id, reply = std::move(reply)](Result<std::string> body) mutable {
    reply(answer_of(id, std::move(body)));
  });
}

void Service::serve_consumer(const Request& request, Reply reply) {
  const auto asked = decode_follow_request(request.body);
  if (!asked) return reply(refusal(request.id, {ErrorCode::invalid, asked.error().message}));
  if (request.kind == RequestKind::follow) return follow(request, *asked, std::move(reply));
  const Duration timeout = bounded_timeout(request.timeout);
  auto send = [this, id = request.id, reply = std::move(reply)](Result<std::string> body) mutable {
    reply(answer_of(id, std::move(body)));
  };
  if (request.kind == RequestKind::hold) {
    source_.hold(asked->name, asked->from, timeout, [send = std::move(send)](const Result<void>& held) mutable {
      send(held ? Result<std::string>() : std::unexpected(held.error()));
    });
  } else {
    source_.read_snapshot(asked->snapshot, asked->from, asked->max_bytes, timeout,
                          [send = std::move(send)](const Result<SnapshotBytes>& piece) mutable {
                            send(piece ? Result<std::string>(encode_body(*piece)) : std::unexpected(piece.error()));
                          });
  }
}

void Service::follow(const Request& request, const FollowRequest& asked, Reply reply) {
  const Duration wait = std::min({asked.wait, bounded_timeout(request.timeout), longest_follow_wait});
  auto send = [this, id = request.id, from = asked.from, has_splits = is_extended(request),
               reply = std::move(reply)](const Result<LogPart>& part) mutable {
    const auto good = part ? check_is_current(from, *part) : std::unexpected(part.error());
    Answer answer = answer_of(id, good ? Result<std::string>(encode_body(*part)) : std::unexpected(good.error()));
    if (good && has_splits) answer.position = extended_answer;
    reply(std::move(answer));
  };
  is_extended(request) ? source_.read(asked.from, asked.max_bytes, wait, request.timeout, std::move(send))
                       : source_.read_commands(asked.from, asked.max_bytes, wait, std::move(send));
}

// "Nothing new" from a node that is cut off or lags would keep the consumer here. A leader with a full log lacks
// nothing.
Result<void> Service::check_is_current(Index from, const LogPart& part) const {
  if (part.next > std::max(from, Index(1))) return {};
  const std::optional<Error> why = node_.status().not_ready;
  if (!why || why->code == ErrorCode::overloaded) return {};
  return fail(ErrorCode::no_leader, why->message);
}

Answer Service::answer_of(std::uint64_t id, Result<std::string> body) const {
  return body ? Answer{.id = id, .leader = leader(), .body = std::move(*body)} : refusal(id, body.error());
}

Answer Service::refusal(std::uint64_t id, const Error& error) const {
  return {.id = id,
          .leader = leader(),
          .position = {Term(), Index(error.first_available)},
          .error = error.code,
          .body = error.message};
}

}  // namespace keel::client
