// keel::Replica, which keel/replica/lite.hpp declares, with Asio's completion tokens and event loop.
#pragma once

#include <memory>
#include <utility>

#include <boost/asio/async_result.hpp>
#include <boost/asio/io_context.hpp>

#include "keel/asio/tcp_transport.hpp"
#include "keel/asio/use_completion.hpp"
#include "keel/replica/lite.hpp"
#include "keel/storage/content_store.hpp"
#include "keel/storage/file_snapshot_store.hpp"
#include "keel/storage/write_ahead_log.hpp"

namespace keel {

// Lets keel/replica/lite.hpp pass an event loop around without naming Asio's types.
struct ReplicaLoop {
  boost::asio::io_context& context;
};

// For Replica::open, which finds this function through the namespace of its options.
inline ReplicaLoop replica_loop(const ReplicaOptions&, boost::asio::io_context& loop) { return {loop}; }
inline ReplicaLoop replica_loop(const ReplicaOptions&, const ReplicaLoop& loop) { return loop; }

// Lets the calls of a Replica take any completion token.
template <class T, class Target, class Begin, class Token>
auto start_replica_call(const ReplicaLoop& loop, std::shared_ptr<Target> target, Begin begin, Token&& token) {
  return start_call<T>(loop.context.get_executor(), std::move(target), std::move(begin), std::forward<Token>(token));
}

}  // namespace keel
