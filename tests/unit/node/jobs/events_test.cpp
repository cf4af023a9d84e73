#include "job_test.hpp"

namespace keel::test {
namespace {

class EventsTest : public JobTest {
 protected:
  // Runs its action at each event.
  struct Listener final : keel::Observer {
    void on_event(const Event& event) override {
      numbers.push_back(event.number);
      if (action) action();
    }

    Numbers numbers;
    std::function<void()> action;
  };

  void SetUp() override {
    hub.add(first);
    hub.add(second);
  }

  Events hub{executor};
  Listener first;
  Listener second;
};

TEST_F(EventsTest, AnObserverThatLeavesDuringADeliveryTakesNothingFromTheNext) {
  first.action = [&] {
    hub.remove(first);
    hub.deliver();
  };
  hub.record(NodeStopped{});
  hub.deliver();
  EXPECT_EQ(second.numbers, Numbers{1});
}

TEST_F(EventsTest, ANestedDeliveryLosesNoEvent) {
  first.action = [&] { hub.deliver(); };
  hub.record(NodeStopped{});
  hub.record(NodeStopped{});
  hub.deliver();
  EXPECT_EQ(first.numbers, (Numbers{1, 2}));
}

TEST_F(EventsTest, WithoutObserversOnlyErrorsAreKept) {
  hub.remove(first);
  hub.remove(second);
  hub.record(NodeStopped{});
  hub.record(NodeFailed{});
  EXPECT_TRUE(hub.empty());
  EXPECT_EQ(hub.errors().size(), 1u);
}

}  // namespace
}  // namespace keel::test
