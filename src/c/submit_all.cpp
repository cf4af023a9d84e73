#include <vector>

#include <fmt/format.h>

#include "c/calls.hpp"

namespace keel::c {
namespace {

// A keel_results with all that it points to, which a move leaves in place.
class Outcomes : public keel_results {
 public:
  explicit Outcomes(Replica::Results all) : keel_results(), all_(std::move(all)), views_(all_.size()) {
    for (std::size_t i = 0; i < all_.size(); ++i) {
      auto& [value, error] = views_[i];
      if (all_[i]) {
        value = Value(std::move(*all_[i]));
      } else {
        error = reworded_view_of(all_[i].error());
      }
      result_pointers_.push_back(all_[i] ? value.lend() : nullptr);
      error_pointers_.push_back(all_[i] ? nullptr : &error);
    }
    static_cast<keel_results&>(*this) = {result_pointers_.data(), error_pointers_.data(), all_.size()};
  }
  Outcomes(Outcomes&&) noexcept = default;
  Outcomes& operator=(Outcomes&&) = delete;

  [[nodiscard]] keel_results* lend() noexcept { return this; }
  [[nodiscard]] keel_results* give() { return new Outcomes(std::move(*this)); }

 private:
  struct View {
    Value value{std::string()};
    keel_error error{};
  };

  Replica::Results all_;
  std::vector<View> views_;
  std::vector<const keel_result*> result_pointers_;
  std::vector<const keel_error*> error_pointers_;
};

void submit_all(keel_replica& handle, const char* const* commands, const std::size_t* sizes, std::size_t count,
                const keel_call_options* options, Completion<Outcomes> done) {
  constexpr std::size_t most_commands = 1u << 16;  // that may ever be pending
  if (count > 0 && (commands == nullptr || sizes == nullptr)) refuse_null("commands and sizes");
  if (count > most_commands)
    refuse(ErrorCode::too_large, fmt::format("{} commands at once: expected at most {}", count, most_commands));
  std::vector<std::string> all;
  all.reserve(count);
  for (std::size_t i = 0; i < count; ++i)
    all.emplace_back(bytes_of(commands[i], sizes[i], "a command"));
  const auto convert = [](Replica::Results results) { return Outcomes(std::move(results)); };
  handle.owner->replica().submit_all(std::move(all), call_options_of(options),
                                     converted<Replica::Results>(std::move(done), convert));
}

}  // namespace

extern "C" keel_error* keel_replica_submit_all(keel_replica* replica, const char* const* commands, const size_t* sizes,
                                               size_t count, const keel_call_options* options, keel_results** results) {
  return await_output<Outcomes>(replica, results, submit_all, commands, sizes, count, options);
}

extern "C" keel_error* keel_replica_submit_all_async(keel_replica* replica, const char* const* commands,
                                                     const size_t* sizes, size_t count,
                                                     const keel_call_options* options, keel_results_done done,
                                                     void* user) {
  return begin_call<Outcomes>(replica, done, user, submit_all, commands, sizes, count, options);
}

extern "C" void keel_results_free(keel_results* results) { delete static_cast<Outcomes*>(results); }

}  // namespace keel::c
