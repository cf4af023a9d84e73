#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "layer_rules.hpp"

namespace fs = std::filesystem;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

namespace {

// A source tree made for one test.
class Layers : public testing::Test {
 protected:
  Layers() { fs::create_directories(root_); }
  ~Layers() override { fs::remove_all(root_); }

  void file(const std::string& path, const std::string& text) {
    fs::create_directories((root_ / path).parent_path());
    std::ofstream(root_ / path) << text;
  }

  fs::path root_ = fs::path(testing::TempDir()) / ("keel-layers-" + std::to_string(getpid()) + "-" +
                                                   testing::UnitTest::GetInstance()->current_test_info()->name());
};

TEST(LayersOfKeel, KeepTheirArrows) {
  ASSERT_TRUE(fs::exists(fs::path(KEEL_SOURCE_DIR) / "include/keel/base"));
  EXPECT_THAT(broken_layer_rules(KEEL_SOURCE_DIR), IsEmpty());
}

TEST_F(Layers, ArrowsDownwardAreFine) {
  file("include/keel/base/ids.hpp", "#include <cstdint>\n");
  file("include/keel/raft/raft.hpp", "#include \"keel/base/ids.hpp\"\n");
  file("include/keel/node/node.hpp", "#include <fmt/format.h>\n#include \"keel/raft/raft.hpp\"\n");
  file("include/keel/asio/loop.hpp", "#include <boost/asio.hpp>\n#include \"keel/node/node.hpp\"\n");
  file("include/keel/asio/tcp.hpp", "#include <boost/asio.hpp>\n#include \"keel/raft/raft.hpp\"\n");
  file("src/runtime/asio/tcp.cpp", "#include \"keel/asio/tcp.hpp\"\n");
  file("src/core/raft/log.cpp", "#include \"log.hpp\"\n#include \"core/raft/log.hpp\"\n");
  file("src/core/raft/log.hpp", "#include <map>\n");
  file("apps/keelkv/main.cpp", "#include \"keel/asio/loop.hpp\"\n");
  EXPECT_THAT(broken_layer_rules(root_), IsEmpty());
}

TEST_F(Layers, AnArrowUpwardIsNamedWithItsLine) {
  file("include/keel/raft/raft.hpp", "#include <map>\n#include \"keel/wire/frame.hpp\"\n");
  EXPECT_THAT(broken_layer_rules(root_), ElementsAre(HasSubstr("include/keel/raft/raft.hpp:2: raft may not use wire")));
}

TEST_F(Layers, SiblingsDoNotMeet) {
  file("include/keel/storage/wal.hpp", "");
  file("src/node/pump.cpp", "#  include <keel/storage/wal.hpp>\n");
  EXPECT_THAT(broken_layer_rules(root_), ElementsAre(HasSubstr("node may not use storage")));
}

TEST_F(Layers, TheFoldersOfTheNodeFormNoCircle) {
  file("src/node/members/health.hpp", "#include \"node/commands/reader.hpp\"\n");
  file("src/node/commands/reader.hpp", "#include \"node/members/health.hpp\"\n");
  EXPECT_THAT(broken_layer_rules(root_),
              ElementsAre("src/node/members/health.hpp:1: src/node/members/ comes before src/node/commands/"));
}

TEST_F(Layers, NoTypeIsDefinedTwice) {
  const std::string text = "namespace keel {\nnamespace {\nstruct Own {};\n}  // namespace\nclass Commands {\n};\n";
  file("src/node/commands.cpp", text);
  file("src/stores/sqlite/commands.cpp", text);
  file("src/sim/commands.cpp", "namespace keel::sim {\nclass Commands {\n};\n");
  EXPECT_THAT(broken_layer_rules(root_),
              ElementsAre("src/stores/sqlite/commands.cpp: keel::Commands is also defined in src/node/commands.cpp"));
}

TEST_F(Layers, ADetourIsSeen) {
  file("include/keel/node/node.hpp", "");
  file("src/runtime/port/submit.hpp", "#include \"keel/node/node.hpp\"\n");
  file("src/runtime/transport/tcp.cpp", "#include \"runtime/port/submit.hpp\"\n");
  EXPECT_THAT(broken_layer_rules(root_),
              ElementsAre(HasSubstr("port may not use node"), HasSubstr("transport may not use node")));
}

TEST_F(Layers, KeelkvsCommandsDoNotUseItsServer) {
  file("apps/keelkv/data/store.hpp", "");
  file("apps/keelkv/commands/machine.hpp", "#include \"keelkv/data/store.hpp\"\n");
  file("apps/keelkv/server/server.hpp", "#include \"keelkv/commands/machine.hpp\"\n");
  file("apps/keelkv/commands/info.cpp", "#include \"keelkv/server/server.hpp\"\n");
  EXPECT_THAT(broken_layer_rules(root_),
              ElementsAre(HasSubstr("info.cpp:1: keelkv/commands may not use keelkv/server")));
}

TEST_F(Layers, PrivateHeadersCountToo) {
  file("src/sim/world.hpp", "");
  file("src/node/session.cpp", "#include \"sim/world.hpp\"\n");
  file("src/stores/storage/disk.cpp", "#include \"../../sim/world.hpp\"\n");
  EXPECT_THAT(broken_layer_rules(root_),
              ElementsAre(HasSubstr("node may not use sim"), HasSubstr("storage may not use sim")));
}

TEST_F(Layers, BaseAndRaftUseTheStandardLibraryOnly) {
  file("include/keel/base/bytes.hpp", "#include <unistd.h>\n");
  file("src/core/raft/print.cpp", "#include <fmt/format.h>\n#include <vector>\n");
  EXPECT_THAT(broken_layer_rules(root_), ElementsAre(HasSubstr("not unistd.h"), HasSubstr("not fmt/format.h")));
}

TEST_F(Layers, AsioStaysInItsPlaces) {
  file("include/keel/transport/tcp.hpp", "#include <boost/asio.hpp>\n");
  file("include/keel/transport/wrapped.hpp", "#include \"keel/asio/tcp.hpp\"\n");
  file("src/sim/world.cpp", "#include <boost/asio/io_context.hpp>\n");
  file("src/runtime/transport/tcp.cpp", "#include <boost/asio.hpp>\n");
  EXPECT_THAT(
      broken_layer_rules(root_),
      ElementsAre(HasSubstr("tcp.hpp:1: only files that"), HasSubstr("transport may not use asio"),
                  HasSubstr("transport/tcp.cpp:1: only files that"), HasSubstr("world.cpp:1: only files that")));
}

TEST_F(Layers, SocketsStayInNet) {
  const std::string text = "#include <sys/socket.h>\n  int a = ::socket(2, 1, 0);\n  boost::asio::ip::tcp::socket b;\n";
  file("src/runtime/net/system/socket.cpp", text);
  file("src/runtime/asio/socket.cpp", text);
  file("apps/keelctl/line.cpp", "void Line::connect() { send(); }  // not ::send(socket)\n");
  EXPECT_THAT(broken_layer_rules(root_),
              ElementsAre(HasSubstr("src/runtime/asio/socket.cpp:1: only src/runtime/net may use sockets"),
                          HasSubstr("socket.cpp:2: "), HasSubstr("socket.cpp:3: ")));
}

TEST_F(Layers, ProtocolsSeeOnlyTheInterfacesOfNet) {
  file("src/runtime/net/network.hpp", "");
  file("src/runtime/net/system/socket.hpp", "");
  const std::string text =
      "#include \"runtime/net/network.hpp\"\n#include \"runtime/net/system/socket.hpp\"\n#include "
      "\"keel/asio/run.hpp\"\n";
  file("src/client/client.cpp", text);
  file("src/client/router.cpp", text);
  file("src/runtime/transport/tcp/hub.cpp", text);
  EXPECT_THAT(broken_layer_rules(root_), ElementsAre(HasSubstr("router.cpp:2: client may not use net/system"),
                                                     HasSubstr("router.cpp:3: client may not use asio"),
                                                     HasSubstr("hub.cpp:2: transport may not use net/system"),
                                                     HasSubstr("hub.cpp:3: transport may not use asio")));
}

TEST_F(Layers, HostAndGroupNeedNoEventLoop) {
  file("include/keel/replica/options.hpp", "");
  file("include/keel/replica.hpp", "");
  file("src/server/ports/ports.hpp", "#include \"keel/replica/options.hpp\"\n");
  file("src/server/group/start.cpp", "#include \"server/ports/ports.hpp\"\n");
  file("src/server/ports/ports.cpp", "#include \"keel/replica.hpp\"\n");
  file("src/sim/operator/server.cpp", "#include \"server/ports/ports.hpp\"\n#include \"keel/asio/run.hpp\"\n");
  EXPECT_THAT(broken_layer_rules(root_), ElementsAre(HasSubstr("start.cpp:1: group may not use ports"),
                                                     HasSubstr("ports.cpp:1: ports may not use replica"),
                                                     HasSubstr("server.cpp:2: sim/operator may not use asio")));
}

TEST_F(Layers, NothingOfOneGroupIncludesHosts) {
  file("src/hosts/log/log_mark.hpp", "");
  for (const std::string folder : {"stores/storage", "server/process", "server/replica", "typed", "c"})
    file("src/" + folder + "/user.cpp", "#include \"hosts/log/log_mark.hpp\"\n");
  EXPECT_THAT(broken_layer_rules(root_),
              testing::AllOf(testing::SizeIs(5), testing::Each(HasSubstr("may not use hosts/log"))));
}

TEST_F(Layers, TheLibraryStartsThreadsInOneWay) {
  file("src/stores/storage/lane.cpp",
       "std::thread thread_;\nthread_ = start_thread([] {});\nstd::jthread other([] {});\n");
  EXPECT_THAT(broken_layer_rules(root_), ElementsAre(HasSubstr("lane.cpp:3: start a thread with start_thread")));
}

TEST_F(Layers, AFileOutsideTheLayersIsNamed) {
  file("include/keel/keel.hpp", "");
  file("src/helpers/strings.cpp", "");
  EXPECT_THAT(broken_layer_rules(root_),
              ElementsAre("include/keel/keel.hpp: lies in no layer", "src/helpers/strings.cpp: lies in no layer"));
}

}  // namespace
