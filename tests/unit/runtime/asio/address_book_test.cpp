#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include <gtest/gtest.h>

#include "runtime/net/system/system_resolver.hpp"
#include "tcp_nodes.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;

// A name server controlled by the test. Lookups waiting for it may outlive the test.
class NameServer {
 public:
  // Lookups of this name wait until this is called.
  void answer(const std::string& host, Result<std::vector<std::string>> answer) {
    const std::lock_guard lock(state_->mutex);
    state_->answers[host] = std::move(answer);
    state_->changed.notify_all();
  }
  void go_silent(const std::string& host) {
    const std::lock_guard lock(state_->mutex);
    state_->answers.erase(host);
  }
  [[nodiscard]] int asked(const std::string& host) const {
    const std::lock_guard lock(state_->mutex);
    return state_->asked[host];
  }
  [[nodiscard]] net::SystemResolver::Lookup lookup() const {
    return [state = state_](const std::string& host) {
      std::unique_lock lock(state->mutex);
      ++state->asked[host];
      state->changed.wait(lock, [&] { return state->answers.contains(host); });
      return state->answers.at(host);
    };
  }

 private:
  struct State {
    std::mutex mutex;
    std::condition_variable changed;
    std::map<std::string, Result<std::vector<std::string>>> answers;
    std::map<std::string, int> asked;
  };
  std::shared_ptr<State> state_ = std::make_shared<State>();
};

const std::vector<std::string> here = {"127.0.0.1"};

class Names : public TcpTest {
 protected:
  static std::string port_of(const TcpNode& node) {
    const std::string address = node.transport.listening_at();
    return address.substr(address.rfind(':'));
  }
  std::unique_ptr<TcpNode> node_with_names(NodeId id) {
    TcpOptions with_names = options(id);
    with_names.lookup = names_.lookup();
    return node(with_names);
  }
  NameServer names_;
};

// A lookup that never ends does not delay stopping the transport either.
TEST_F(Names, ASlowLookupDelaysNoOtherPeer) {
  const auto receiver = node(two);
  {
    const auto sender = node_with_names(one);
    names_.answer("fast", here);
    const std::vector<Member> members{{.id = NodeId(3), .address = "slow:1"},
                                      {.id = NodeId(4), .address = "slower:1"},
                                      {.id = two, .address = "fast" + port_of(*receiver)}};
    sender->transport.members(first_group, members);
    EXPECT_TRUE(deliver(*sender, *receiver, numbered(one, two, 1)));
    EXPECT_TRUE(run_until([&] { return names_.asked("slow") > 0 && names_.asked("slower") > 0; }));
    EXPECT_TRUE(run_until([&] { return sender->peer(two).connected; }));
  }
  EXPECT_EQ(names_.asked("slow"), 1);  // one for both connections, however often they are dialled
  EXPECT_EQ(names_.asked("fast"), 1);
}

TEST_F(Names, APeerIsDialledOnceItsNameHasAnAddress) {
  const auto receiver = node(two);
  const auto sender = node_with_names(one);
  sender->knows(two, "late" + port_of(*receiver));
  ASSERT_TRUE(run_until([&] { return names_.asked("late") == 1; }));
  names_.answer("late", here);
  EXPECT_TRUE(deliver(*sender, *receiver, numbered(one, two, 1)));
}

// An address that does not answer is not tried first every time.
TEST_F(Names, EachAddressOfANameIsTried) {
  TcpOptions impatient = options(one);
  impatient.silence_timeout = 400ms;
  impatient.lookup = names_.lookup();
  const auto sender = node(impatient);
  RawPeerAcceptor deaf(context_);
  const std::string port = deaf.address().substr(deaf.address().rfind(':'));
  TcpNode receiver(executor_, options(two));
  ASSERT_TRUE(receiver.transport.listen("127.0.0.2" + port));
  names_.answer("both", std::vector<std::string>{"127.0.0.1", "127.0.0.2"});
  sender->knows(two, "both" + port);
  EXPECT_TRUE(deliver(*sender, receiver, numbered(one, two, 1)));
}

TEST_F(Names, ListeningAtANameThatHasNoAddressYetMayBeTriedAgain) {
  TcpOptions impatient = options(one);
  impatient.silence_timeout = 5ms;
  impatient.lookup = names_.lookup();
  TcpNode node(executor_, impatient);
  const auto waiting = node.transport.listen("me:0");
  ASSERT_FALSE(waiting);
  EXPECT_EQ(waiting.error().code, ErrorCode::not_found);
  EXPECT_EQ(waiting.error().message.find("cannot listen at me:0: "), 0u) << waiting.error().message;

  names_.answer("me", fail(ErrorCode::not_found, "Name or service not known"));
  const auto says = [&](const std::string& text) {
    const auto listening = node.transport.listen("me:0");
    return !listening && listening.error().code == ErrorCode::not_found &&
           listening.error().message.find(text) != std::string::npos;
  };
  EXPECT_TRUE(run_until([&] {
    executor_.post([] {});
    return says("cannot look up 'me': Name or service not known");
  }));
  names_.answer("me", here);
  EXPECT_TRUE(run_until([&] {
    executor_.post([] {});
    return node.transport.listen("me:0").has_value();
  }));
}

TEST(SystemResolver, KeepsWhatANameLedToWhenItCanNoLongerBeLookedUp) {
  NameServer names;
  names.answer("peer", std::vector<std::string>{"10.0.0.1", "::1"});
  net::SystemResolver book({names.lookup(), 0s});
  const auto first = book.wait_for({"peer", 7}, patience);
  ASSERT_TRUE(first) << first.error().message;
  ASSERT_EQ(first->size(), 2u);
  EXPECT_EQ(first->at(0).host, "10.0.0.1");
  EXPECT_EQ(first->at(0).port, 7);

  for (const bool silent : {false, true}) {
    silent ? names.go_silent("peer") : names.answer("peer", fail(ErrorCode::not_found, "no such name"));
    const int before = names.asked("peer");
    while (names.asked("peer") < before + 2) {  // one may have been in progress
      ASSERT_EQ(book.find({"peer", 7}).value(), first);
      if (silent && names.asked("peer") > before) break;  // this lookup never ends
    }
    EXPECT_EQ(book.find({"peer", 7}).value(), first);
  }
}

TEST(SystemResolver, NumbersAreNotLookedUp) {
  NameServer names;
  net::SystemResolver book({names.lookup(), 1h});
  EXPECT_EQ(book.find({"::1", 7}).value().value().front().port, 7);
  EXPECT_FALSE(book.find({"name", 7}).has_value());
}

}  // namespace
}  // namespace keel::test
