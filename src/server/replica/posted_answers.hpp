#pragma once

#include <array>
#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>

#include "server/group/call_queue.hpp"

namespace keel {

// Each callback gets a handler of its own. One handler for a batch would let them overtake the callbacks of other
// calls, and run after the loop was stopped. Asio reuses the memory of only two handlers, so they bring their own.
class PostedAnswers final : public CallQueue::Answers {
 public:
  explicit PostedAnswers(boost::asio::io_context& loop) : loop_(loop) {}

  void add(Completion<Applied>&& done, Result<Applied>&& result) override {
    std::unique_ptr<Answer> answer = take_spare();
    answer->done = std::move(done);
    answer->result = std::move(result);
    boost::asio::post(loop_, Handler{std::move(answer)});
  }

 private:
  static constexpr std::size_t most_spares = 512;

  struct Answer;
  using Spares = std::vector<std::unique_ptr<Answer>>;
  struct Answer {
    std::weak_ptr<Spares> home;  // a caller's loop may run the handler after the replica is destroyed
    Completion<Applied> done = {};
    Result<Applied> result = {};
    alignas(std::max_align_t) std::array<std::byte, 64> operation = {};  // what Asio keeps in its queue
  };

  // Asio moves a handler out of its operation and releases that, before it runs or destroys the handler.
  template <class T>
  struct Allocator {
    using value_type = T;
    explicit Allocator(Answer* owner) : answer(owner) {}
    template <class Other>
    Allocator(const Allocator<Other>& other) : answer(other.answer) {}
    bool operator==(const Allocator&) const = default;

    static bool fits(std::size_t count) { return count * sizeof(T) <= sizeof(Answer::operation); }
    T* allocate(std::size_t count) {
      return fits(count) ? reinterpret_cast<T*>(answer->operation.data()) : std::allocator<T>().allocate(count);
    }
    void deallocate(T* memory, std::size_t count) {
      if (!fits(count)) std::allocator<T>().deallocate(memory, count);
    }

    Answer* answer;
  };

  struct Handler {
    using allocator_type = Allocator<std::byte>;
    [[nodiscard]] allocator_type get_allocator() const noexcept { return allocator_type(answer.get()); }
    void operator()() {
      answer->done(std::move(answer->result));
      answer->done = nullptr;
      const auto spares = answer->home.lock();
      if (spares != nullptr && spares->size() < most_spares) spares->push_back(std::move(answer));
    }

    std::unique_ptr<Answer> answer;
  };

  std::unique_ptr<Answer> take_spare() {
    if (!loop_.get_executor().running_in_this_thread() || spares_->empty()) return std::make_unique<Answer>(spares_);
    std::unique_ptr<Answer> answer = std::move(spares_->back());
    spares_->pop_back();
    return answer;
  }

  boost::asio::io_context& loop_;
  const std::shared_ptr<Spares> spares_ = std::make_shared<Spares>();  // used only on the loop's thread
};

}  // namespace keel
