#include <unistd.h>

#include <filesystem>
#include <fstream>

#include <gmock/gmock.h>
#include <spdlog/sinks/ringbuffer_sink.h>

#include "server_fixture.hpp"

namespace keelkv {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

TEST_F(KvServerTest, PipelinedWritesAreInFlightTogetherAndAnsweredInOrder) {
  const auto client = connect();
  client->send("*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\nINCR a\r\nINCR a\r\n");
  await_writes(3);
  replica_.apply();
  replica_.refuse({ErrorCode::timed_out, "late"}, 1);
  client->expect("+OK\r\n");
  client->expect_nothing();  // the second write is not answered, so the third request must wait
  replica_.apply();
  client->expect(":2\r\n-TIMEOUT ");
}

TEST_F(KvServerTest, AReadWaitsForTheWritesBeforeItAndSeesThem) {
  const auto client = connect();
  client->send("SET k new\r\nGET k\r\n");
  await_writes(1);
  serve_another();
  EXPECT_TRUE(replica_.reads.empty());
  replica_.apply();
  await_reads(1);
  replica_.confirm();
  client->expect("+OK\r\n$3\r\nnew\r\n");
}

TEST_F(KvServerTest, AReadDoesNotSeeTheWritesBehindIt) {
  const auto client = connect();
  client->send("GET k\r\nSET k new\r\nGET k\r\n");
  await_reads(1);
  serve_another();
  EXPECT_TRUE(replica_.writes.empty());
  replica_.confirm();
  await_writes(1);
  replica_.apply();
  client->expect("$-1\r\n+OK\r\n");
  await_reads(0);
}

TEST_F(KvServerTest, ReadsThatCameTogetherShareOneConfirmation) {
  const auto client = connect();
  client->send("SET k v\r\n");
  await_writes(1);
  replica_.apply();
  client->expect("+OK\r\n");
  client->send("GET k\r\nSTRLEN k\r\nMGET k x\r\nEXISTS k k\r\nDBSIZE\r\n");
  await_reads(1);
  replica_.confirm();
  client->expect("$1\r\nv\r\n:1\r\n*2\r\n$1\r\nv\r\n$-1\r\n:2\r\n:1\r\n");
  EXPECT_TRUE(replica_.reads.empty());
}

// hazard: H34 (what a confirmation covers must have been asked before it was asked for)
TEST_F(KvServerTest, AConfirmationDoesNotCoverReadsThatCameLater) {
  const auto client = connect();
  client->send("GET k\r\n");
  await_reads(1);
  client->send("GET k\r\n");
  serve_another();
  replica_.confirm();
  client->expect("$-1\r\n");
  await_reads(1);
  replica_.confirm();
  client->expect("$-1\r\n");
}

TEST_F(KvServerTest, AFailedReadAnswersAllThatWaitedForIt) {
  const auto client = connect();
  client->send("GET a\r\nGET b\r\nPING\r\n");
  await_reads(1);
  replica_.end_read(fail(ErrorCode::no_leader, "nobody"));
  const std::string refusal = "-CLUSTERDOWN no leader known; try again (nobody)\r\n";
  client->expect(refusal + refusal + "+PONG\r\n");
}

struct OutcomeCase {
  ErrorCode code;
  std::string_view word;
};

TEST_F(KvServerTest, OutcomesAreToldByTheirFirstWord) {
  const auto client = connect();
  for (const auto& [code, word] : std::vector<OutcomeCase>{{ErrorCode::not_leader, "-TRYAGAIN "},
                                                           {ErrorCode::no_leader, "-CLUSTERDOWN "},
                                                           {ErrorCode::overloaded, "-BUSY "},
                                                           {ErrorCode::too_large, "-ERR "},
                                                           {ErrorCode::wrong_term, "-TRYAGAIN "},
                                                           {ErrorCode::stopping, "-CLUSTERDOWN "},
                                                           {ErrorCode::discarded, "-TRYAGAIN "},
                                                           {ErrorCode::timed_out, "-TIMEOUT "},
                                                           {ErrorCode::leadership_lost, "-TIMEOUT "},
                                                           {ErrorCode::storage_failed, "-TIMEOUT "},
                                                           {ErrorCode::failed, "-TIMEOUT "}}) {
    client->send("INCR n\r\n");
    await_writes(1);
    replica_.refuse({code, "why\r\nnot"});
    if (!replica_.reads.empty()) replica_.end_read(fail(ErrorCode::no_leader, ""));  // so that it is not repeated
    std::string reply;
    while (!reply.ends_with("\r\n"))
      reply += client->receive(1);
    EXPECT_THAT(reply, StartsWith(std::string(word)));
    const bool unknown = outcome_of(code) == Outcome::unknown;
    EXPECT_EQ(reply.starts_with("-TIMEOUT"), unknown);
  }
  EXPECT_EQ(server_->counters().not_appended, 7u);
  EXPECT_EQ(server_->counters().unknown, 4u);
  EXPECT_EQ(server_->counters().acknowledged, 0u);
}

TEST_F(KvServerTest, AProtocolErrorClosesOnlyItsConnectionAfterWhatCameBefore) {
  const auto other = connect();
  const auto client = connect();
  client->send("SET k v\r\n*1\r\n$-5\r\nPING\r\n");
  await_writes(1);
  replica_.apply();
  client->expect("+OK\r\n-ERR Protocol error: invalid bulk length\r\n");
  EXPECT_TRUE(client->is_closed());
  other->send("PING\r\n");
  other->expect("+PONG\r\n");
  EXPECT_EQ(server_->counters().protocol_errors, 1u);
}

TEST_F(KvServerTest, QuitAnswersAndCloses) {
  const auto client = connect();
  client->send("PING\r\nQUIT\r\nPING\r\n");
  client->expect("+PONG\r\n+OK\r\n");
  EXPECT_TRUE(client->is_closed());
}

TEST_F(KvServerTest, AHalfClosedConnectionStillGetsItsAnswers) {
  const auto client = connect();
  client->send("INCR n\r\nGET n\r\nGET incompl");
  client->end_input();
  await_writes(1);
  replica_.apply();
  await_reads(1);
  replica_.confirm();
  client->expect(":1\r\n$1\r\n1\r\n");
  EXPECT_TRUE(client->is_closed());
}

TEST_F(KvServerTest, AnswersThatComeAfterTheClientLeftHarmNobody) {
  connect()->send("INCR n\r\nINCR n\r\n");
  await_writes(2);
  serve_another();
  replica_.apply_all();
  ASSERT_TRUE(run_until([&] { return server_->connections().empty(); }));
  EXPECT_EQ(server_->memory(), 0u);
}

TEST_F(KvServerTest, AReplyLargerThanTheBoundClosesTheConnection) {
  settings_.max_client_output = 64u << 10;
  const auto client = connect();
  client->send("SET k " + std::string(30'000, 'x') + "\r\n");
  await_writes(1);
  replica_.apply();
  client->expect("+OK\r\n");
  client->send("MGET k k\r\n");
  await_reads(1);
  replica_.confirm();
  EXPECT_EQ(client->receive(60'024).size(), 60'024u);
  client->send("MGET k k k\r\n");
  await_reads(1);
  replica_.confirm();
  EXPECT_TRUE(client->is_closed());
  EXPECT_EQ(server_->counters().closed_for_output, 1u);
}

// While a client does not read its replies, its backlog grows only up to a limit. This bounds memory without closing
// the connection.
TEST_F(KvServerTest, AClientThatDoesNotReadIsNotServedFurther) {
  settings_.max_client_memory = 4u << 20;
  const auto client = connect();
  ask_without_reading(*client);
  serve_another();
  EXPECT_FALSE(client->has_sent_all());
  const auto& connection = *server_->connections().begin()->second;
  EXPECT_LT(connection.output_bytes(), 2u << 20);
  EXPECT_LT(connection.memory(), 4u << 20);
  const std::string reply = unread_reply();
  for (std::size_t i = 0; i < unread_replies; ++i)
    ASSERT_EQ(client->receive(reply.size()), reply);
  EXPECT_TRUE(run_until([&] { return client->has_sent_all(); }));
}

TEST_F(KvServerTest, TheLargestConnectionIsClosedWhenAllHoldTooMuch) {
  settings_.max_client_memory = 4u << 20;
  const auto small = connect();
  const auto large = connect();
  large->send_large("*2\r\n$4\r\nECHO\r\n$9000000\r\n" + std::string(8u << 20, 'x'));
  ASSERT_TRUE(run_until([&] { return server_->counters().closed_for_memory == 1; }));
  small->send("PING\r\n");
  small->expect("+PONG\r\n");
}

// Reads that are confirmed together are all answered before any reply can be sent.
TEST_F(KvServerTest, LargeAnswersAreBoundedTogetherWithinOneTurn) {
  settings_.max_client_memory = 8u << 20;
  const auto writer = connect();
  writer->send("SET k " + std::string(60'000, 'x') + "\r\n");
  await_writes(1);
  replica_.apply();
  writer->expect("+OK\r\n");
  std::string request = "MGET";
  for (int i = 0; i < 50; ++i)
    request += " k";
  std::vector<std::unique_ptr<Client>> readers;
  for (std::size_t i = 1; i <= 16; ++i) {
    readers.push_back(connect());
    readers.back()->send(request + "\r\n");
    await_reads(i);
  }
  std::size_t held = 0;
  while (!replica_.reads.empty()) {
    replica_.confirm();
    held = 0;
    for (const auto& [id, connection] : server_->connections())
      held += connection->memory();
    EXPECT_LT(held, 2 * settings_.max_client_memory);  // a buffer doubles when it grows
  }
  EXPECT_GT(held, settings_.max_client_memory / 4) << "some are answered";
  EXPECT_GT(server_->counters().closed_for_output + server_->counters().closed_for_memory, 0u);
}

TEST_F(KvServerTest, AClientWhoseReadsTakeLongLetsOthersComeBetween) {
  server_->turns().set_length(ClientTurns::longest_turn);
  const auto client = connect();
  const auto other = connect();
  client->send("MSET a " + std::string(1000, 'x') + " b " + std::string(1000, 'y') + "\r\n");
  await_writes(1);
  replica_.apply();
  client->expect("+OK\r\n");
  constexpr std::uint64_t count = 100;  // each fills a table of a million cells
  std::string requests;
  for (std::uint64_t i = 0; i < count; ++i)
    requests += "LCS a b LEN\r\n";
  client->send(requests);
  await_reads(1);
  const std::uint64_t before = server_->counters().requests;
  other->send("PING\r\n");
  replica_.confirm();
  other->expect("+PONG\r\n");
  EXPECT_LT(server_->counters().requests, before + count);
  for (std::uint64_t i = 0; i < count; ++i)
    client->expect(":0\r\n");
  EXPECT_TRUE(replica_.reads.empty());
}

// None of the connections is large.
TEST_F(KvServerTest, ManySmallConnectionsAreBoundedTogether) {
  settings_.max_client_memory = 1u << 20;
  std::vector<std::unique_ptr<Client>> clients;
  for (int i = 0; i < 100; ++i) {
    clients.push_back(connect());
    clients.back()->send("PING\r\n*2\r\n$4\r\nECHO\r\n$9000\r\nincomplete");
    clients.back()->expect("+PONG\r\n");  // so everything sent before has arrived
    EXPECT_LE(server_->memory(), settings_.max_client_memory);
  }
  EXPECT_GT(server_->counters().closed_for_memory, 0u);
  EXPECT_GT(server_->connections().size(), 20u);
}

// The parser's memory for an incomplete request counts too. It is larger than the request's own bytes.
TEST_F(KvServerTest, ArgumentsReadSoFarCountAsMemory) {
  const auto client = connect();
  constexpr std::size_t count = 100'000;
  std::string request = "*200000\r\n";
  for (std::size_t i = 0; i < count; ++i)
    request += "$0\r\n\r\n";
  client->send_large(request);
  ASSERT_TRUE(run_until([&] { return server_->memory() > request.size() + 16 * count; }));
}

TEST_F(KvServerTest, LargeBuffersAreGivenBack) {
  const auto client = connect();
  const std::string large = "$1000000\r\n" + std::string(1'000'000, 'x') + "\r\n";
  client->send_large("*2\r\n$4\r\nECHO\r\n" + large);
  client->expect(large);
  client->send("PING\r\n");
  client->expect("+PONG\r\n");
  EXPECT_LT(server_->connections().begin()->second->memory(), 100'000u);
}

// Once the write has been submitted, its buffer is freed, even if the replica refuses it.
TEST_F(KvServerTest, TheRoomForALargeWriteIsGivenBack) {
  const auto client = connect();
  client->send_large("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$9000000\r\n" + std::string(9'000'000, 'x') + "\r\n");
  await_writes(1);
  EXPECT_LT(server_->scratch().capacity(), 1'000'000u);
  replica_.refuse({ErrorCode::too_large, ""});
}

TEST_F(KvServerTest, RepliesThatWaitForOneBeforeThemCountAsMemory) {
  const auto client = connect();
  constexpr std::size_t count = 100;
  for (std::size_t i = 0; i < count; ++i)
    client->send("INCR n\r\n");
  await_writes(count);
  run_ready();
  const std::uint64_t before = server_->memory();
  for (std::size_t left = count; left > 1; --left)
    replica_.refuse({ErrorCode::overloaded, std::string(1200, 'w')}, 1);  // which also frees the write's copy
  run_ready();
  EXPECT_GT(server_->memory(), before + (count - 1) * 1000);
}

TEST_F(KvServerTest, OneClientTooManyIsToldSo) {
  settings_.max_clients = 1;
  const auto first = connect();
  first->send("PING\r\n");
  first->expect("+PONG\r\n");
  const auto second = connect();
  second->expect("-ERR max number of clients reached\r\n");
  EXPECT_TRUE(second->is_closed());
}

TEST_F(KvServerTest, MoreWritesThanMayBeInFlightWaitTheirTurn) {
  const auto client = connect();
  constexpr std::size_t count = 10'000;
  std::string requests;
  std::string replies;
  for (std::size_t i = 1; i <= count; ++i) {
    requests += "INCR n\r\n";
    replies += ":" + std::to_string(i) + "\r\n";
  }
  client->send(requests);
  await_writes(WriteWindow::least_writes);
  serve_another();
  EXPECT_EQ(replica_.writes.size(), WriteWindow::least_writes);
  std::size_t applied = 0;
  while (applied < count) {
    await_writes(1);
    EXPECT_LE(replica_.writes.size(), 4096u);
    applied += replica_.writes.size();
    replica_.apply_all();
  }
  client->expect(replies);
}

TEST_F(KvServerTest, StoppingSendsWhatIsAnsweredAndClosesAll) {
  const auto client = connect();
  client->send("INCR n\r\nGET n\r\n");
  await_writes(1);
  replica_.refuse({ErrorCode::stopping, ""});
  server_->stop();
  client->expect("-CLUSTERDOWN this node is stopping; nothing was written, use another node\r\n");
  EXPECT_TRUE(client->is_closed());
  EXPECT_TRUE(replica_.reads.empty());
}

TEST_F(KvServerTest, APortThatIsTakenIsNamed) {
  KvSettings settings;
  settings.listen = server_->address();
  KvServer second(executor_, settings, replica_, machine_, log_);
  const auto listening = second.listen();
  ASSERT_FALSE(listening);
  EXPECT_THAT(listening.error().message, HasSubstr("cannot listen for clients on " + to_string(settings.listen)));
  EXPECT_THAT(listening.error().message, HasSubstr("choose another --listen"));
}

// Together the reads fill 100 million cells, which no machine does in one turn.
TEST_F(KvServerTest, SlowReadsOfManyClientsShareOneTurn) {
  server_->turns().set_length(ClientTurns::longest_turn);
  constexpr std::size_t count = 100;
  const auto writer = connect();
  writer->send("SETRANGE a 1000 x\r\n");
  await_writes(1);
  replica_.apply();
  std::vector<std::unique_ptr<Client>> clients;
  for (std::size_t i = 0; i < count; ++i) {
    clients.push_back(connect());
    clients.back()->send("LCS a a LEN\r\n");
  }
  await_reads(count);
  const std::uint64_t before = server_->counters().requests;
  while (!replica_.reads.empty())
    replica_.confirm();
  const std::uint64_t in_one_turn = server_->counters().requests - before;
  ASSERT_LT(in_one_turn, count);
  EXPECT_TRUE(run_until([&] { return server_->counters().requests > before + in_one_turn; }));
}

TEST_F(KvServerTest, LogsAClientThatCannotBeWatched) {
  const auto lines = std::make_shared<spdlog::sinks::ringbuffer_sink_st>(4);
  log_.sinks().push_back(lines);
  // The server's epoll set is the only empty one. It is replaced by a descriptor that can watch nothing.
  for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd")) {
    std::error_code closed;
    if (std::filesystem::read_symlink(entry.path(), closed) != "anon_inode:[eventpoll]") continue;
    const std::string number = entry.path().filename().string();
    std::string info;
    std::getline(std::ifstream("/proc/self/fdinfo/" + number), info, '\0');
    if (!info.contains("tfd:")) ::dup2(STDERR_FILENO, std::stoi(number));
  }
  EXPECT_TRUE(connect()->is_closed());
  ASSERT_TRUE(run_until([&] { return server_->connections().empty(); }));
  EXPECT_THAT(lines->last_formatted(), testing::Contains(HasSubstr("cannot watch its socket: Invalid argument")));
}

}  // namespace
}  // namespace keelkv
