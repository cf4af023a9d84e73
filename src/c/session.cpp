#include "c/calls.hpp"
#include "c/handles.hpp"
#include "c/queue.hpp"

struct keel_session {
  static constexpr std::string_view name = "session";
  std::shared_ptr<keel::c::Owner> owner;
  std::weak_ptr<keel::Replica::Session> session;  // `owner` keeps the session alive
};

namespace keel::c {
namespace {

// Ends the session unless somebody takes it.
class NewSession {
 public:
  NewSession(const std::shared_ptr<Owner>& owner, Replica::Session session)
      : handle_(new keel_session{owner, owner->keep(std::make_shared<Replica::Session>(std::move(session)))},
                keel_session_free) {}

  [[nodiscard]] keel_session* lend() noexcept { return give(); }
  [[nodiscard]] keel_session* give() noexcept { return handle_.release(); }

 private:
  std::unique_ptr<keel_session, void (*)(keel_session*)> handle_;
};

void open_session(keel_replica& handle, const keel_call_options* options, Completion<NewSession> done) {
  const auto keep = [owner = handle.owner](Replica::Session session) { return NewSession(owner, std::move(session)); };
  handle.owner->replica().open_session(call_options_of(options), converted<Replica::Session>(std::move(done), keep));
}

void submit_in_session(keel_session& handle, const void* command, std::size_t size, const keel_call_options* options,
                       Completion<Value> done) {
  handle.session.lock()->submit(bytes_of(command, size, "command"), call_options_of(options),
                                as_value<Applied>(std::move(done)));
}

}  // namespace

extern "C" keel_error* keel_session_open(keel_replica* replica, const keel_call_options* options,
                                         keel_session** session) {
  return await_output<NewSession>(replica, session, open_session, options);
}

extern "C" keel_error* keel_session_open_async(keel_replica* replica, const keel_call_options* options,
                                               keel_session_done done, void* user) {
  return begin_call<NewSession>(replica, done, user, open_session, options);
}

extern "C" keel_error* keel_session_submit(keel_session* session, const void* command, size_t size,
                                           const keel_call_options* options, keel_result** result) {
  return await_call<Value>(session, result, submit_in_session, command, size, options);
}

extern "C" keel_error* keel_session_submit_async(keel_session* session, const void* command, size_t size,
                                                 const keel_call_options* options, keel_done done, void* user) {
  return begin_call<Value>(session, done, user, submit_in_session, command, size, options);
}

extern "C" keel_error* keel_session_submit_to(keel_session* session, keel_queue* queue,
                                              const keel_submission* commands) {
  return submit_to(session, queue, commands, [&](std::string_view command, CallOptions options, Ticket ticket) {
    session->session.lock()->submit(command, options, Completion<Applied>(std::move(ticket)));
  });
}

extern "C" void keel_session_free(keel_session* session) {
  if (session == nullptr) return;
  session->owner->drop(session->session);
  delete session;
}

}  // namespace keel::c
