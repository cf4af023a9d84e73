#include "node/state/output_buffer.hpp"

#include <cstddef>
#include <utility>

#include <gtest/gtest.h>

namespace keel {
namespace {

std::size_t capacity_passed_on(OutputBuffer::Users users, std::size_t entries) {
  OutputBuffer buffer(users);
  auto output = buffer.borrow();
  output->write.emplace().batch.entries.reserve(entries);
  buffer.give_back(std::move(output));
  return buffer.borrow()->write.value().batch.entries.capacity();
}

TEST(OutputBuffer, PassesNoLargeVectorToAnotherNode) {
  constexpr std::size_t most = OutputBuffer::max_shared_capacity;
  EXPECT_EQ(capacity_passed_on(OutputBuffer::Users::many, most), most);
  EXPECT_EQ(capacity_passed_on(OutputBuffer::Users::many, most + 1), 0u);
  EXPECT_EQ(capacity_passed_on(OutputBuffer::Users::one, most + 1), most + 1);
}

}  // namespace
}  // namespace keel
