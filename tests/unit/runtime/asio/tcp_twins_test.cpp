// A machine that was replaced and its successor, which have the same id.
#include <gtest/gtest.h>

#include "tcp_nodes.hpp"

namespace keel::test {
namespace {

class TcpTwins : public TcpTest {
 protected:
  static constexpr Incarnation old_directory{7};
  static constexpr Incarnation new_directory{8};
  static constexpr Index replaced_at{12};

  // A machine with id 2, which says where it is reached, and dials node 1.
  std::unique_ptr<TcpNode> twin() {
    auto made = node(two);
    const std::vector<Member> members{{.id = one, .address = first_->transport.listening_at()},
                                      {.id = two, .address = made->transport.listening_at()}};
    made->transport.members(first_group, members);
    return made;
  }
  void first_knows(const TcpNode& machine, Incarnation directory, Index added) {
    const std::vector<Member> members{
        {.id = two, .address = machine.transport.listening_at(), .added = added, .directory = directory}};
    first_->transport.members(first_group, members);
  }
  static PeerMessage from_twin(Incarnation directory, Index added) {
    PeerMessage message{first_group, two, one, Introduction{}};
    message.sender.incarnation = directory;
    message.sender.added = added;
    return message;
  }
  static PeerMessage to_twin(std::uint32_t number) {
    return {first_group, one, two, Introduction{.confirmed = {number, 0}}};
  }

  std::unique_ptr<TcpNode> first_ = node(one);
};

// Node 1 has missed the replacement, and is connected to the old machine both ways.
TEST_F(TcpTwins, SuccessorIsHeardAndAnsweredWhileTheOldMachineRuns) {
  const auto old_machine = twin();
  first_knows(*old_machine, old_directory, Index());
  ASSERT_TRUE(deliver(*old_machine, *first_, from_twin(old_directory, Index())));
  ASSERT_TRUE(deliver(*first_, *old_machine, to_twin(1)));
  const auto successor = twin();
  EXPECT_TRUE(deliver(*successor, *first_, from_twin(new_directory, replaced_at)));
  EXPECT_TRUE(deliver(*first_, *successor, to_twin(2)));
}

// While the member is down, node 1 tries the address that the old machine gives.
TEST_F(TcpTwins, LinksLeaveTheOldMachineWhenTheMemberIsBack) {
  auto successor = twin();
  first_knows(*successor, new_directory, replaced_at);
  successor.reset();
  const auto old_machine = twin();
  ASSERT_TRUE(deliver(*old_machine, *first_, from_twin(old_directory, Index())));
  ASSERT_TRUE(deliver(*first_, *old_machine, to_twin(1)));
  successor = twin();
  EXPECT_TRUE(deliver(*successor, *first_, from_twin(new_directory, replaced_at)));
  EXPECT_TRUE(deliver(*first_, *successor, to_twin(2)));
}

}  // namespace
}  // namespace keel::test
