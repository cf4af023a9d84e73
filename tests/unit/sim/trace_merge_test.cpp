#include "sim/merge/trace_merge.hpp"

#include <array>
#include <fstream>
#include <memory>
#include <sstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keel/sim/world.hpp"
#include "temporary_directory.hpp"

namespace keel::sim {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

class TraceMerge : public testing::Test {
 protected:
  std::string file(const std::string& name, const std::string& text) {
    const std::string path = (folder_.path() / name).string();
    std::ofstream(path) << text;
    files_.push_back(path);
    return path;
  }
  // The merged trace, without its first line.
  std::vector<std::string> merged() {
    std::istringstream text(written(TraceFormat::json));
    std::vector<std::string> lines;
    for (std::string line; std::getline(text, line);)
      lines.push_back(line);
    if (!lines.empty()) {
      first_ = lines.front();
      lines.erase(lines.begin());
    }
    return lines;
  }
  std::string written(TraceFormat format) {
    const std::string path = (folder_.path() / "out").string();
    const std::unique_ptr<std::FILE, int (*)(std::FILE*)> out(std::fopen(path.c_str(), "w+"), &std::fclose);
    const auto result = merge_traces(files_, out.get(), format);
    EXPECT_TRUE(result) << result.error().message;
    if (result) unreadable_ = result->unreadable;
    EXPECT_EQ(std::fseek(out.get(), 0, SEEK_SET), 0);
    std::string text;
    std::array<char, 4096> buffer{};
    for (std::size_t got = 0; (got = std::fread(buffer.data(), 1, buffer.size(), out.get())) > 0;)
      text.append(buffer.data(), got);
    return text;
  }

  test::TemporaryDirectory folder_;
  std::vector<std::string> files_;
  std::string first_;
  std::uint64_t unreadable_ = 0;
};

constexpr const char* one_node =
    "{\"kind\":\"begin\",\"schema\":1,\"title\":\"node 1\",\"wall\":1700000000000000000}\n"
    "{\"at\":5,\"kind\":\"sent\",\"node\":1,\"id\":1,\"message\":\"Vote? 1→2 t2\"}\n"
    "{\"at\":90,\"kind\":\"delivered\",\"node\":1,\"id\":2,\"message\":\"Vote+ 2→1 t2\"}\n"
    "{\"kind\":\"end\"}\n";

// Two servers with their own times and message numbers.
TEST_F(TraceMerge, WhatOneSentAndTheOtherGotIsOneMessage) {
  file("1", one_node);
  file("2",
       "{\"kind\":\"begin\",\"schema\":1,\"title\":\"node 2\",\"wall\":1700000000000000010}\n"
       "{\"at\":20,\"kind\":\"delivered\",\"node\":2,\"id\":1,\"message\":\"Vote? 1→2 t2\"}\n"
       "{\"at\":40,\"kind\":\"sent\",\"node\":2,\"id\":2,\"message\":\"Vote+ 2→1 t2\"}\n"
       "{\"kind\":\"end\",\"failure\":\"the \\\"disk\\\"\\u000afailed\"}\n");
  EXPECT_THAT(merged(), ElementsAre(R"({"at":0,"kind":"sent","node":1,"id":1,"message":"Vote? 1→2 t2"})",
                                    R"({"at":25,"kind":"delivered","node":2,"id":1,"message":"Vote? 1→2 t2"})",
                                    R"({"at":45,"kind":"sent","node":2,"id":2,"message":"Vote+ 2→1 t2"})",
                                    R"({"at":85,"kind":"delivered","node":1,"id":2,"message":"Vote+ 2→1 t2"})",
                                    R"({"kind":"end","failure":"the \"disk\"\u000afailed"})"));
  EXPECT_EQ(first_, R"({"kind":"begin","schema":1,"title":"node 1, node 2, from 2023-11-14T22:13:20.000Z"})");
}

// The second server's clock is half a second slow, so it records a delivery before the sending. The merged trace
// corrects the order.
TEST_F(TraceMerge, NothingArrivesBeforeItWasSent) {
  file("1", one_node);
  file("2",
       "{\"kind\":\"begin\",\"schema\":1,\"title\":\"node 2\",\"wall\":1699999999500000000}\n"
       "{\"at\":20,\"kind\":\"delivered\",\"node\":2,\"id\":1,\"message\":\"Vote? 1→2 t2\"}\n"
       "{\"at\":40,\"kind\":\"sent\",\"node\":2,\"id\":2,\"message\":\"Vote+ 2→1 t2\"}\n"
       "{\"kind\":\"end\"}\n");
  EXPECT_THAT(merged(), ElementsAre(R"({"at":499999985,"kind":"sent","node":1,"id":1,"message":"Vote? 1→2 t2"})",
                                    R"({"at":499999985,"kind":"delivered","node":2,"id":1,"message":"Vote? 1→2 t2"})",
                                    R"({"at":499999985,"kind":"sent","node":2,"id":2,"message":"Vote+ 2→1 t2"})",
                                    R"({"at":500000070,"kind":"delivered","node":1,"id":2,"message":"Vote+ 2→1 t2"})",
                                    R"({"kind":"end"})"));
}

// After a restart the file continues after the incomplete line of the killed process.
TEST_F(TraceMerge, AKilledProcessIsDownUntilItsNextRun) {
  file("1",
       "{\"kind\":\"begin\",\"schema\":1,\"title\":\"node 1\",\"wall\":1700000000000000000}\n"
       "{\"at\":1,\"kind\":\"life\",\"node\":1,\"type\":\"start\"}\n"
       "{\"at\":2,\"kind\":\"sta\n"
       "{\"kind\":\"begin\",\"schema\":1,\"title\":\"node 1\",\"wall\":1700000000000001000}\n"
       "{\"at\":1,\"kind\":\"life\",\"node\":1,\"type\":\"start\"}\n");
  EXPECT_THAT(merged(),
              ElementsAre(R"({"at":0,"kind":"life","node":1,"type":"start"})",
                          R"({"at":0,"kind":"life","node":1,"type":"crash","text":"its trace breaks off here"})",
                          R"({"at":0,"kind":"state","node":1,"role":"down"})",
                          R"({"at":1000,"kind":"life","node":1,"type":"start"})", R"({"kind":"end"})"));
  EXPECT_EQ(unreadable_, 1u);
}

// A server without events for a long time, while another has some, also counts as crashed.
TEST_F(TraceMerge, ASilentProcessWasKilled) {
  file("1",
       "{\"kind\":\"begin\",\"schema\":1,\"title\":\"node 1\",\"wall\":1700000000000000000}\n"
       "{\"at\":1,\"kind\":\"life\",\"node\":1,\"type\":\"start\"}\n");
  file("2",
       "{\"kind\":\"begin\",\"schema\":1,\"title\":\"node 2\",\"wall\":1700000000000000000}\n"
       "{\"at\":20000000000,\"kind\":\"life\",\"node\":2,\"type\":\"start\"}\n");
  EXPECT_THAT(merged()[1], HasSubstr("breaks off"));
}

TEST_F(TraceMerge, ARunOfTheSimulatorStaysAsItIs) {
  const std::string path = (folder_.path() / "run.jsonl").string();
  {
    const std::unique_ptr<std::FILE, int (*)(std::FILE*)> out(std::fopen(path.c_str(), "w"), &std::fclose);
    const auto writer = make_trace_writer(out.get(), TraceFormat::json, "a run");
    World world;
    world.add_sink(*writer);
    world.elect();
    world.submit("x=<1>");
    writer->finish("it <broke>\nhere");
  }
  files_.push_back(path);
  std::ostringstream original;
  original << std::ifstream(path).rdbuf();
  EXPECT_EQ(written(TraceFormat::json), original.str());
  EXPECT_EQ(unreadable_, 0u);
  const std::string page = written(TraceFormat::html);
  EXPECT_THAT(page, HasSubstr("<!doctype html>"));
  EXPECT_THAT(page, HasSubstr(original.str()));
}

TEST_F(TraceMerge, WhatIsNoTraceIsRefusedByName) {
  const std::string path = file("notes.txt", "buy milk\n");
  const auto refused = merge_traces(files_, stdout, TraceFormat::json);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().message, path + ": no trace as JSON lines");
  const std::vector<std::string> missing = {"/nowhere/1.jsonl"};
  EXPECT_EQ(merge_traces(missing, stdout, TraceFormat::json).error().message,
            "/nowhere/1.jsonl: cannot be read: No such file or directory");
  EXPECT_EQ(merge_traces(missing, stdout, TraceFormat::mermaid).error().code, ErrorCode::invalid);
}

// A field that this version does not know is kept, unless it is an array or an object.
TEST_F(TraceMerge, LinesAreWrittenAsTheyWereRead) {
  const std::string known = R"({"at":-7,"kind":"event","text":"a\"b\u003c/script>\\\u000a\ufffd","ok":true,"n":1.5})";
  file("1", "{\"kind\":\"begin\",\"schema\":1,\"title\":\"run\"}\n" + known + "\n" +
                R"({"at":1,"kind":"event","text":"</script>","more":{"a":[1]}})" + "\n" +
                "{\"at\":1}\n[1]\n{\"at\":1,\"kind\":\"event\"}x\n{\"kind\":\"end\"}\n");
  EXPECT_THAT(merged(), ElementsAre(known, R"({"at":1,"kind":"event","text":"\u003c/script>"})", R"({"kind":"end"})"));
  EXPECT_EQ(unreadable_, 3u);
}

// Such as jq or Python.
TEST_F(TraceMerge, ReadsJsonAsOtherProgramsWriteIt) {
  file(
      "1",
      "{\"kind\": \"begin\", \"title\": \"run\"}\r\n"
      R"( { "kind" : "event", "no": null, "list": ["]"], "text": "\u00e4\u2192\ud83d\ude00\t\/" , "n": 18446744073709551615 })"
      "\n"
      R"({"kind":"event","text":"\q"})"
      "\n"
      R"({"kind":"event","n":nan})"
      "\n"
      R"({"kind":"event",})"
      "\n");
  EXPECT_THAT(merged(),
              ElementsAre(R"({"kind":"event","text":"ä→😀\u0009/","n":18446744073709551615})", R"({"kind":"end"})"));
  EXPECT_EQ(unreadable_, 3u);
}

}  // namespace
}  // namespace keel::sim
