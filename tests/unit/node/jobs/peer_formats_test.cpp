#include "job_test.hpp"

namespace keel::test {
namespace {

using PeerFormatsTest = JobTest;

TEST_F(PeerFormatsTest, AnOptionLowersTheCommonLevel) {
  options.internal.newest_format = 1;
  start();
  jobs().formats.heard(NodeId(2), newest_format);
  EXPECT_EQ(jobs().formats.common(), 1);
}

TEST_F(PeerFormatsTest, NoOptionRaisesTheCommonLevelAboveThatOfThisRelease) {
  options.internal.newest_format = newest_format + 1;
  start();
  jobs().formats.heard(NodeId(2), newest_format + 1);
  EXPECT_EQ(jobs().formats.common(), newest_format);
}

}  // namespace
}  // namespace keel::test
