// Splits arbitrary bytes into the tokens of SQL.
#include <cstdint>

#include "core/base/assert.hpp"
#include "stores/sqlite/statement_watch.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view sql(reinterpret_cast<const char*>(data), size);
  keel::SqlTokenizer words(sql);
  std::size_t end = 0;
  std::size_t count = 0;
  for (keel::SqlToken word = words.next(); word.kind != keel::SqlToken::Kind::none; word = words.next()) {
    const auto begin = static_cast<std::size_t>(word.text.data() - sql.data());
    KEEL_ASSERT(begin >= end && begin + word.text.size() <= size, "tokens are parts of the text, in order");
    KEEL_ASSERT(++count <= size, "each token uses a byte");
    end = begin + word.text.size();
  }
  return 0;
}
