#include "server/ports/program_metrics.hpp"

#include <chrono>
#include <string>
#include <utility>

namespace keel {
namespace {

Result<std::string> with_own_metrics(MetricsText& text, const ProgramMetrics::Function& function) {
  try {
    function(text);
  } catch (const std::exception& thrown) {
    return fail(ErrorCode::failed, std::string("the program's metrics threw an exception: ") + thrown.what());
  } catch (...) {
    return fail(ErrorCode::failed, "the program's metrics threw an exception");
  }
  return text.text();
}

}  // namespace

// Keel's own metrics matter most when the machine hangs, so they wait for it only briefly.
void ProgramMetrics::add_to(MetricsText text, Completion<std::string> done) {
  if (function_ == nullptr || (call_ != nullptr && !patience_.is_set())) return done(text.text());
  if (threaded_ == nullptr) return done(with_own_metrics(text, *function_));
  waiting_.push_back(std::move(done));
  if (call_ != nullptr) return;
  call_ = std::make_shared<bool>();
  patience_.after(std::chrono::seconds(1), [this, without = text.text()] { answer_all(without); });
  const auto whole = std::make_shared<Result<std::string>>(text.text());
  threaded_->run_read_query(
      {},
      [whole, text = std::move(text), function = function_](ReadPoint) mutable {
        *whole = with_own_metrics(text, *function);
      },
      [this, whole, call = std::weak_ptr(call_)] {
        if (call.expired()) return;
        call_.reset();
        patience_.cancel();
        answer_all(*whole);
      });
}

void ProgramMetrics::answer_all(const Result<std::string>& text) {
  for (Completion<std::string>& done : std::exchange(waiting_, {}))
    done(text);
}

}  // namespace keel
