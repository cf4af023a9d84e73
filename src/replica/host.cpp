#include "keel/host.hpp"

#include "replica/host_thread.hpp"

namespace keel {
namespace {

template <class T, class Begin>
std::future<Result<T>> future_of(Begin begin) {
  auto [done, future] = make_future<T>();
  begin(std::move(done));
  return std::move(future);
}

template <class Call>
std::future<Result<void>> manage(const std::shared_ptr<HostThread>& thread, Call call) {
  return future_of<void>([&](Completion<void> done) {
    thread->post(std::move(done), [&host = thread->host(), call = std::move(call)](Completion<void> answer) mutable {
      if (!host.is_running()) return answer(fail(ErrorCode::stopping, "this host is closed"));
      call(host.management(), std::move(answer));
    });
  });
}

// A refusal is delivered on the host's thread, like every other result.
template <class T, class Call>
void with_calls(HostThread& thread, multi::HostedGroup& group, Completion<T> done, Call call) {
  if (!done) done = [](const Result<T>&) {};
  const auto calls = group.calls();
  if (calls) return call(**calls, std::move(done));
  thread.post(std::move(done), [why = calls.error()](Completion<T> answer) { answer(std::unexpected(why)); });
}

template <class T, class Call>
std::future<Result<T>> with_node(HostThread& thread, const std::shared_ptr<multi::HostedGroup>& group, Call call) {
  return future_of<T>([&](Completion<T> done) {
    thread.post(std::move(done), [group, call](Completion<T> answer) {
      group->start();
      const auto calls = group->calls();
      calls ? call(*group->node(), std::move(answer)) : answer(std::unexpected(calls.error()));
    });
  });
}

}  // namespace

// What the copies of a Session share. Each member refers to the one before.
struct Group::OpenSession {
  Group group;
  std::shared_ptr<CallQueue::Session> client;
};

const GroupInfo& Group::info() const { return group_->info(); }

std::future<Result<Applied>> Group::submit(std::string_view command, CallOptions options) const {
  return future_of<Applied>([&](Completion<Applied> done) { submit(command, options, std::move(done)); });
}

void Group::submit(std::string_view command, CallOptions options, Completion<Applied> done) const {
  with_calls(*host_, *group_, std::move(done), [&](CallQueue& calls, Completion<Applied> answer) {
    calls.submit(std::string(command), options.timeout, std::move(answer));
  });
}

void Group::begin_read(const ReadOptions& options, std::move_only_function<void(const StateMachine&)> query,
                       Completion<void> done) const {
  with_calls(*host_, *group_, std::move(done), [&](CallQueue& calls, Completion<void> answer) {
    calls.query(
        options, [&group = *group_, query = std::move(query)](ReadPoint) mutable { query(group.machine().own()); },
        std::move(answer));
  });
}

std::future<Result<Applied>> Group::Session::submit(std::string_view command, CallOptions options) const {
  return future_of<Applied>([&](Completion<Applied> done) { submit(command, options, std::move(done)); });
}

void Group::Session::submit(std::string_view command, CallOptions options, Completion<Applied> done) const {
  const Group& group = session_->group;
  with_calls(*group.host_, *group.group_, std::move(done), [&](CallQueue& calls, Completion<Applied> answer) {
    calls.submit(session_->client, std::string(command), options.timeout, std::move(answer));
  });
}

std::future<Result<Group::Session>> Group::open_session(CallOptions options) const {
  return with_node<Session>(*host_, group_, [group = *this, options](Node&, Completion<Session> done) {
    CallQueue& calls = *group.group_->calls().value();
    if (!calls.has_sessions())
      return done(fail(ErrorCode::unsupported, "groups have no sessions: set HostOptions::sessions"));
    calls.open_session(options.timeout,
                       [group, done = std::move(done)](Result<std::shared_ptr<CallQueue::Session>> opened) mutable {
                         if (!opened) return done(std::unexpected(std::move(opened).error()));
                         done(Session(std::make_shared<OpenSession>(OpenSession{group, std::move(*opened)})));
                       });
  });
}

Consumer Group::follow(Index from, FollowOptions options) const { return group_->follow(from, std::move(options)); }

std::future<Result<StateCheck>> Group::verify(CallOptions options) const {
  return with_node<StateCheck>(*host_, group_, [options](Node& node, Completion<StateCheck> done) {
    node.verify(options.timeout, std::move(done));
  });
}

std::future<Result<NodeStatus>> Group::status() const {
  return with_node<NodeStatus>(*host_, group_,
                               [](const Node& node, Completion<NodeStatus> done) { done(node.status()); });
}

std::future<Result<void>> Group::move(GroupMove move, CallOptions options) const {
  return manage(host_, [id = group_->id(), move, options](multi::Management& management, Completion<void> done) {
    management.move(id, move, options.timeout, std::move(done));
  });
}

std::future<Result<void>> Group::split(GroupSplit split, CallOptions options) const {
  return manage(host_, [id = group_->id(), split = std::move(split), options](multi::Management& management,
                                                                              Completion<void> done) {
    management.split(id, split, options.timeout, std::move(done));
  });
}

Result<Host> Host::open(HostOptions options) {
  try {
    auto thread = std::make_shared<HostThread>(std::move(options));
    if (auto opened = thread->open(); !opened) return std::unexpected(opened.error());
    return Host(std::move(thread));
  } catch (const std::exception& thrown) {  // for example, no file descriptor or no thread is available
    return fail(ErrorCode::io, std::string("cannot start a host: ") + thrown.what());
  }
}

Host& Host::operator=(Host&& other) noexcept {
  if (this != &other) {
    if (thread_) thread_->end();
    thread_ = std::move(other.thread_);
  }
  return *this;
}

Host::~Host() {
  if (thread_) thread_->end();
}

std::future<Result<void>> Host::create_group(NewGroup group, CallOptions options) {
  return manage(thread_, [group = std::move(group), options](multi::Management& management, Completion<void> done) {
    management.create(group, options.timeout, std::move(done));
  });
}

std::future<Result<void>> Host::move_group(std::uint64_t id, GroupMove move, CallOptions options) {
  return manage(thread_, [id, move, options](multi::Management& management, Completion<void> done) {
    management.move(GroupId(id), move, options.timeout, std::move(done));
  });
}

std::future<Result<void>> Host::remove_group(std::uint64_t id, CallOptions options) {
  return manage(thread_, [id, options](multi::Management& management, Completion<void> done) {
    management.remove(GroupId(id), options.timeout, std::move(done));
  });
}

std::future<Result<void>> Host::drain(CallOptions options) {
  return manage(thread_, [options](multi::Management& management, Completion<void> done) {
    management.drain(options.timeout, std::move(done));
  });
}

Result<Group> Host::group(std::uint64_t id) const {
  auto found = thread_->host().group(GroupId(id));
  if (!found) return std::unexpected(std::move(found).error());
  return Group(thread_, std::move(*found));
}

std::future<Result<GroupList>> Host::groups(GroupQuery query) const {
  return future_of<GroupList>([&](Completion<GroupList> done) {
    thread_->post(std::move(done), [&host = thread_->host(), query](Completion<GroupList> answer) {
      answer(host.is_running() ? Result<GroupList>(host.list(query))
                               : fail(ErrorCode::stopping, "this host is closed"));
    });
  });
}

void Host::close() { thread_->close_and_wait(); }

std::string Host::admin_address() const { return thread_->host().core().admin_address(); }

}  // namespace keel
