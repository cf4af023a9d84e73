// Requests, answers and states of the recipes, from any bytes. What is read must be written as it was, and a state that
// loads must take any command.
#include <cstdlib>
#include <string>

#include "core/base/byte_text.hpp"
#include "recipes/state/state.hpp"
#include "runtime/machine/recipe_marks.hpp"

namespace {

using namespace keel;
using namespace keel::recipes;

std::vector<std::byte> bytes_of(const State& state) {
  std::vector<std::byte> bytes;
  state.save(bytes);
  return bytes;
}

void use(State state, const Request& request) {
  constexpr WallTime now(std::chrono::years(56));
  (void)state.answer(request);
  (void)state.execute(request, Index(7), now);
  state.follow_level(4);
  state.expire(Index(8), now + shortest_lease);
  (void)state.report(2);
  const auto loaded = State::load(bytes_of(state));
  if (loaded && bytes_of(*loaded) != bytes_of(state)) std::abort();
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  (void)size_of_recipes(as_bytes(text));
  if (const auto answer = decode_answer(text); answer && encode(*answer) != text) std::abort();
  if (const auto request = decode_request(text)) {
    if (encode(*request) != text) std::abort();
    use({}, *request);
  }
  if (const auto state = State::load(as_bytes(text))) {
    for (std::uint8_t number = 0; Format::is_valid(static_cast<Operation>(number)); ++number) {
      for (const char* name : {"m", "l", "q", "n"})
        use(*state, {.operation = static_cast<Operation>(number), .name = name, .subject = 1, .time = shortest_lease});
    }
  }
  return 0;
}
