// Replies from a server that may send anything: taken whole, left for later, or refused.
#include <cstdint>
#include <cstdlib>

#include "keelkv/resp/resp_client.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view all(reinterpret_cast<const char*>(data), size);
  std::string_view left = all;
  while (!left.empty()) {
    const std::string_view before = left;
    const auto taken = keelkv::take_answer(left);
    if (!taken) return 0;
    if (!*taken && left != before) std::abort();
    if (!*taken) return 0;
    if (left.size() >= before.size() || !all.ends_with(left)) std::abort();
    std::string_view again = before.substr(0, before.size() - left.size());
    const auto alone = keelkv::take_answer(again);
    if (!alone || *alone != *taken || !again.empty()) std::abort();  // what follows changes nothing
  }
  return 0;
}
