#include <vector>

#include "c/arguments.hpp"
#include "c/calls.hpp"
#include "c/handles.hpp"

struct keel_consumer {
  static constexpr std::string_view name = "consumer";
  std::shared_ptr<keel::c::Owner> owner;
  keel::Consumer consumer;
};

namespace keel::c {
namespace {

// A keel_batch with all that it points to, which a move leaves in place.
class Batch : public keel_batch {
 public:
  explicit Batch(FollowedBatch batch) : keel_batch(), batch_(std::move(batch)) {
    views_.reserve(batch_.size());
    for (const FollowedCommand& command : batch_)
      views_.push_back(command_of(command, command.time));
    commands = point_to(views_, pointers_);
    count = views_.size();
  }
  Batch(Batch&&) noexcept = default;
  Batch& operator=(Batch&&) = delete;

  [[nodiscard]] keel_batch* lend() noexcept { return this; }
  [[nodiscard]] keel_batch* give() { return new Batch(std::move(*this)); }

 private:
  FollowedBatch batch_;
  std::vector<keel_command> views_;
  std::vector<const keel_command*> pointers_;
};

template <class Handle, class Follow>
keel_error* follow(Handle* handle, const keel_follow_options* options, keel_consumer** consumer,
                   Follow begin) noexcept {
  return guarded([&] {
    keel_consumer*& output = cleared(consumer, "consumer");
    const Owner::Pass pass(*required(handle, Handle::name).owner);
    keel_consumer made{handle->owner, begin(options_of(sized(options, "keel_follow_options")))};
    output = std::make_unique<keel_consumer>(std::move(made)).release();
  });
}

void next_batch(keel_consumer& handle, Completion<Batch> done) {
  handle.consumer.next(
      converted<FollowedBatch>(std::move(done), [](FollowedBatch batch) { return Batch(std::move(batch)); }));
}

void next_piece(keel_consumer& handle, Completion<Value> done) {
  handle.consumer.read_snapshot(converted<SnapshotPiece>(std::move(done), [](SnapshotPiece piece) {
    Value value(std::move(piece.bytes), {.term = Term(), .index = piece.index});
    value.offset = piece.offset;
    value.is_last = piece.is_last ? 1 : 0;
    return value;
  }));
}

void release_name(keel_consumer& handle, Completion<Value> done) {
  handle.consumer.release(as_value<void>(std::move(done)));
}

}  // namespace

extern "C" keel_error* keel_replica_follow(keel_replica* replica, uint64_t from, const keel_follow_options* options,
                                           keel_consumer** consumer) {
  return follow(replica, options, consumer,
                [&](FollowOptions how) { return replica->owner->replica().follow(Index(from), std::move(how)); });
}

extern "C" keel_error* keel_client_follow(keel_client* client, uint64_t from, const keel_follow_options* options,
                                          keel_consumer** consumer) {
  return follow(client, options, consumer,
                [&](FollowOptions how) { return client->owner->client().follow(Index(from), std::move(how)); });
}

extern "C" keel_error* keel_consumer_next(keel_consumer* consumer, keel_batch** batch) {
  return await_output<Batch>(consumer, batch, next_batch);
}

extern "C" keel_error* keel_consumer_next_async(keel_consumer* consumer, keel_batch_done done, void* user) {
  return begin_call<Batch>(consumer, done, user, next_batch);
}

extern "C" keel_error* keel_consumer_read_snapshot(keel_consumer* consumer, keel_result** piece) {
  return await_call<Value>(consumer, piece, next_piece);
}

extern "C" keel_error* keel_consumer_read_snapshot_async(keel_consumer* consumer, keel_done done, void* user) {
  return begin_call<Value>(consumer, done, user, next_piece);
}

extern "C" keel_error* keel_consumer_release(keel_consumer* consumer) {
  return await_call<Value>(consumer, no_result, release_name);
}

extern "C" keel_error* keel_consumer_release_async(keel_consumer* consumer, keel_done done, void* user) {
  return begin_call<Value>(consumer, done, user, release_name);
}

extern "C" uint64_t keel_consumer_position(const keel_consumer* consumer) {
  return consumer == nullptr ? 0 : consumer->consumer.position().value();
}

extern "C" keel_history keel_consumer_history(const keel_consumer* consumer) {
  const HistoryId history = consumer == nullptr ? HistoryId() : consumer->consumer.history();
  return {history.number, history.rank};
}

extern "C" void keel_consumer_close(keel_consumer* consumer) {
  keel_error_free(guarded([&] { required(consumer, "consumer").consumer.close(); }));
}

extern "C" void keel_consumer_free(keel_consumer* consumer) { delete consumer; }
extern "C" void keel_batch_free(keel_batch* batch) { delete static_cast<Batch*>(batch); }

}  // namespace keel::c
