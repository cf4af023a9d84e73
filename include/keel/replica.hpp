// keel::Replica, which keel/replica/lite.hpp declares, with Asio's completion tokens and event loop.
#pragma once

#include <memory>
#include <type_traits>
#include <utility>

#include <boost/asio/associated_allocator.hpp>
#include <boost/asio/async_result.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/system_executor.hpp>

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

namespace detail {

template <class Callback, class Executor>
concept RunsOnAny = std::is_same_v<boost::asio::associated_executor_t<Callback, Executor>, Executor>;

template <class Callback, class T>
concept HasNoResult = requires(boost::asio::async_result<Callback, void(Result<T>)>& result) {
  requires std::is_same_v<typename std::remove_reference_t<decltype(result)>::completion_handler_type, Callback>;
  requires std::is_void_v<decltype(result.get())>;
};

template <class Callback, class T>
concept HasDefaultTraits =
    RunsOnAny<Callback, boost::asio::io_context::executor_type> && RunsOnAny<Callback, boost::asio::system_executor> &&
    std::is_same_v<boost::asio::associated_allocator_t<Callback>, std::allocator<void>> && HasNoResult<Callback, T>;

// A program may give its callback an executor, an allocator or a result by specializing one of Asio's traits.
template <class Callback, class T>
std::bool_constant<!HasDefaultTraits<Callback, T>> is_customized(const Customization<Callback, T>& customization);

}  // namespace detail

// Lets the calls of a Replica take any completion token.
template <class T, class Target, class Begin, class Token>
auto start_replica_call(const ReplicaLoop& loop, std::shared_ptr<Target> target, Begin begin, Token&& token) {
  return start_call<T>(loop.context.get_executor(), std::move(target), std::move(begin), std::forward<Token>(token));
}

}  // namespace keel
