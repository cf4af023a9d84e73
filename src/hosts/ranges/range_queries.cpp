#include "hosts/ranges/range_queries.hpp"

#include <algorithm>
#include <condition_variable>
#include <utility>

#include <fmt/format.h>

#include "core/base/assert.hpp"
#include "core/base/try.hpp"

namespace keel::multi {
namespace {

thread_local RangeQuery* running_query = nullptr;

}  // namespace

RangeQuery::RangeQuery(RangeTable& table, const RangeRecord& record, CommandThreads::Turn turn)
    : RangeAccess(table, record.space, keys_),
      table_(table),
      keys_(record.usable()),
      turn_(turn),
      outer_(std::exchange(running_query, this)) {}

RangeQuery::~RangeQuery() { running_query = outer_; }

RangeQuery& RangeQuery::current() {
  KEEL_ASSERT(running_query != nullptr, "a range is read only inside a query");
  return *running_query;
}

void RangeQuery::apply(std::span<Command> /*commands*/, Index /*up_to*/, Completion<Replies> /*done*/) {
  KEEL_ASSERT(false, "a query gets its machine as const");
}

void RangeQuery::leave() {
  view_ = table_.view();
  has_left_ = true;
  turn_.step_aside();
}

Result<std::string> RangeQuery::answer(const RangeOptions& options, std::string_view query) const {
  if (!options.answer) return fail(ErrorCode::invalid, "this server answers no reads: set RangeOptions::answer");
  try {
    std::string reply = options.answer(*this, query);
    KEEL_TRY(status());
    return reply;
  } catch (...) {
    KEEL_TRY(status());  // the query may have thrown because it found nothing outside the range
    throw;
  }
}

Result<std::string> RangeQuery::answer_span(const RangeOptions& options, const client::SpanQuestion& span,
                                            std::string_view query) {
  if (!keys_.contains(span.routing_key())) {
    return fail(ErrorCode::wrong_range,
                fmt::format("the keys {} do not {} in this group's range, {}", describe(span.keys),
                            span.reverse ? "end" : "begin", describe(keys_)));
  }
  keys_ = keys_.intersection(span.keys);
  KEEL_ASSIGN(std::string text, answer(options, query));
  if (unread_ && was_reverse_ != span.reverse) {
    return fail(ErrorCode::invalid,
                "the query's scan has stopped at a limit, and goes the other way than this read, which would skip "
                "keys: use Client::Keys::reversed and ScanOptions::reverse together");
  }
  KeyRange covered = keys_;
  if (unread_ && span.reverse) covered.begin = unread_->end;
  if (unread_ && !span.reverse) covered.end = unread_->begin;
  return client::encode_body(client::SpanAnswer{std::move(covered), std::move(text)});
}

ScanPage RangeQuery::read_page(std::string_view from, std::string_view end, const ScanOptions& limits) const {
  ScanPage page = RangeAccess::read_page(from, end, limits);
  const std::scoped_lock lock(mutex_);
  unread_ = page.pairs.empty() ? std::nullopt : page.rest;
  was_reverse_ = limits.reverse;
  return page;
}

// The turn is taken back also if `read` runs out of memory.
template <class Read>
auto RangeQuery::aside(Read read) const {
  if (view_ == nullptr) view_ = table_.view();
  if (has_left_ || !turn_.may_step_aside()) return read(**view_);
  turn_.step_aside();
  const auto come_back = [](const CommandThreads::Turn* turn) { turn->come_back(); };
  const std::unique_ptr<const CommandThreads::Turn, decltype(come_back)> away(&turn_, come_back);
  return read(**view_);
}

Result<std::optional<std::string>> RangeQuery::read_key(std::string_view key) const {
  const std::scoped_lock lock(mutex_);
  if (has_left_) return (*view_)->get(key);
  RangeDatabase::Cached known = view_ == nullptr ? table_.database().get_cached(key) : (*view_)->get_cached(key);
  if (known) return std::move(*known);
  return aside([key](const RangeDatabase::View& view) { return view.get(key); });
}

// Even a scan of cached keys can take long, because it may have to skip erased ones.
Result<void> RangeQuery::read_span(const RangeDatabase::Span& span, RangeDatabase::Order order,
                                   const RangeDatabase::Visit& visit) const {
  const std::scoped_lock lock(mutex_);
  return aside([&](const RangeDatabase::View& view) { return view.read(span, order, visit); });
}

// What the threads share with the loop.
struct RangeQueries::Gate {
  // Returns false if the query must wait for a split. `call` is gone once the gate is closed and no query runs.
  bool pass(Call* call, CommandThreads::Turn turn) {
    std::unique_lock lock(mutex);
    if (is_closed || is_splitting) return is_closed;
    ++running;
    lock.unlock();
    const auto end = [](Gate* gate) { gate->end_query(); };
    const std::unique_ptr<Gate, decltype(end)> counted(this, end);  // also if the query throws
    run(*call, turn);
    return true;
  }
  void end_query() {
    const std::scoped_lock lock(mutex);
    if (--running == 0) is_idle.notify_all();
  }
  void run(Call& call, CommandThreads::Turn turn) const {
    const ReadPoint reached = replica->point();
    RangeQuery reader(*table, replica->record(), turn);
    if (are_concurrent) reader.leave();
    const CommandThreads::Running marked(CommandThreads::Running::Code::application);
    call.query({std::max(call.point.applied, reached.applied), std::max(call.point.time, reached.time)});
  }
  void set_splitting(bool is_open) {
    const std::scoped_lock lock(mutex);
    is_splitting = is_open;
  }

  const std::shared_ptr<RangeTable> table;
  const std::shared_ptr<const RangeReplica> replica;
  const bool are_concurrent;

  std::mutex mutex = {};  // guards the members below
  std::condition_variable is_idle = {};
  std::size_t running = 0;
  bool is_splitting = false;
  bool is_closed = false;
};

RangeQueries::RangeQueries(CommandThreads& threads, GroupId group, std::shared_ptr<RangeTable> table,
                           std::shared_ptr<const RangeReplica> replica, bool are_concurrent)
    : threads_(threads), group_(group), gate_(new Gate{std::move(table), std::move(replica), are_concurrent}) {}

void RangeQueries::run(ReadPoint point, Query query, Task then) {
  send(std::make_unique<Call>(Call{point, std::move(query), std::move(then)}));
}

void RangeQueries::send(std::unique_ptr<Call> call) {
  Call* const borrowed = call.get();
  auto answer = sent_.hold<bool>(threads_, [this, call = std::move(call)](const Result<bool>& has_run) mutable {
    if (is_closed_) return;
    if (!*has_run) return is_splitting_ ? held_.push_back(std::move(call)) : send(std::move(call));
    call->query = nullptr;
    call->then();
  });
  threads_.add_query(group_, [gate = gate_, borrowed, answer = std::move(answer)](CommandThreads::Turn turn) mutable {
    answer(gate->pass(borrowed, turn));
  });
}

void RangeQueries::begin_split() {
  is_splitting_ = true;
  threads_.add(group_, [gate = gate_] { gate->set_splitting(true); });
}

void RangeQueries::end_split() {
  is_splitting_ = false;
  threads_.add(group_, [gate = gate_] { gate->set_splitting(false); });
  for (std::unique_ptr<Call>& call : std::exchange(held_, {}))
    send(std::move(call));
}

bool RangeQueries::try_close() {
  is_closed_ = true;
  (void)std::exchange(held_, {});
  const std::scoped_lock lock(gate_->mutex);
  gate_->is_closed = true;
  return gate_->running == 0;
}

void RangeQueries::close() {
  if (!try_close()) {
    std::unique_lock lock(gate_->mutex);
    gate_->is_idle.wait(lock, [this] { return gate_->running == 0; });
  }
  sent_.clear();
}

}  // namespace keel::multi
