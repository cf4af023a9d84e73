// Commands must not take much more memory or work than is counted for them.
#include <malloc.h>
#include <sys/mman.h>
#include <unistd.h>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "machine_fixture.hpp"

namespace keelkv {
namespace {

class AllocatedMemory : public testing::Test {
 protected:
  static std::int64_t allocated() {
#ifdef __GLIBC__
    const auto info = ::mallinfo2();
    return static_cast<std::int64_t>(info.uordblks + info.hblkhd);
#else
    return 0;
#endif
  }
  [[nodiscard]] std::int64_t counted() { return static_cast<std::int64_t>(machine_->store().memory()); }

  void SetUp() override {
    const std::int64_t before = allocated();
    expect_all(machine_, {{"setrange probe 100000 x", "100001"}, {"set gone 1", "OK"}, {"del gone", "1"}});
    if (allocated() == before) GTEST_SKIP() << "this allocator, perhaps a sanitizer's, has no statistics";
  }

  // Runs the lines for several keys. KEY stands for the key, LARGE and HALF for long values.
  void expect_counted(const std::vector<std::string>& lines) {
    constexpr std::int64_t allocator_caches = 40'000;
    const std::int64_t allocated_before = allocated();
    const std::int64_t counted_before = counted();
    for (int i = 0; i < 10; ++i) {
      const std::string key = std::to_string(++keys_);
      for (const std::string& line : lines)
        write(line, key);
    }
    EXPECT_LE(allocated() - allocated_before, (counted() - counted_before) * 3 / 2 + allocator_caches) << lines.back();
  }

  Machine machine_;

 private:
  void write(const std::string& line, const std::string& key) {
    std::vector<std::string> words = words_of(line);
    for (std::string& word : words) {
      if (word == "KEY") word = key;
      if (word == "LARGE" || word == "HALF") word.assign(word == "LARGE" ? 100'000 : 51'000, 'x');
    }
    EXPECT_FALSE(machine_.apply(Words(words.begin(), words.end())).starts_with('-')) << line;
  }

  int keys_ = 0;
};

TEST_F(AllocatedMemory, ASmallValueDoesNotKeepTheBufferOfALargeOne) {
  expect_counted({"set KEY LARGE", "set a 1", "copy a KEY replace"});
  expect_counted({"set KEY LARGE", "set a 1", "rename a KEY"});
  expect_counted({"set KEY LARGE", "set KEY 1"});
  expect_counted({"hset KEY f LARGE", "hset KEY f 1"});
  expect_counted({"rpush KEY LARGE", "lset KEY 0 a"});
  expect_counted({"rpush KEY LARGE a", "lrem KEY 1 LARGE"});
  expect_counted({"rpush KEY a LARGE", "lrem KEY -1 LARGE"});
  expect_counted({"rpush KEY a b c LARGE d", "linsert KEY after c e", "ltrim KEY 0 3"});
  expect_counted({"sadd KEY LARGE a", "srem KEY LARGE"});
  expect_counted({"zadd KEY 1 LARGE 2 a", "zpopmin KEY"});
}

TEST_F(AllocatedMemory, AStringHasLittleSpareCapacity) {
  expect_counted({"set KEY LARGE", "append KEY x"});
  expect_counted({"set KEY LARGE", "set KEY HALF"});
  expect_counted({"setrange KEY 99000 x", "set KEY LARGE"});
  expect_counted({"hset KEY f LARGE", "hset KEY f HALF"});
}

TEST_F(AllocatedMemory, ACollectionShrinksWithItsElements) {
  std::string numbers;
  for (int i = 0; i < 1000; ++i)
    numbers += fmt::format(" {}", i);
  machine_.run("sadd set" + numbers);
  machine_.run("zadd sorted" + numbers);
  Words push(15'000, "e");
  push[0] = "rpush";
  push[1] = "list";
  push[2] = "first";
  machine_.apply(push);
  machine_.run("set a 1");  // frees the buffers of the long command
  expect_counted({"copy list KEY", "ltrim KEY 0 0"});
  expect_counted({"copy list KEY", "lrem KEY 0 e"});
  expect_counted({"copy set KEY", "spop KEY 870"});
  expect_counted({"copy sorted KEY", "zremrangebyrank KEY 1 -1"});
}

TEST_F(AllocatedMemory, AStreamCountsAllItsParts) {
  std::vector<std::string> lines{"xadd KEY * f LARGE", "xtrim KEY maxlen 0"};
  lines.insert(lines.end(), 100, "xadd KEY * field value-of-some-length");
  for (int i = 0; i < 20; ++i) {
    lines.push_back(fmt::format("xgroup create KEY a-group-with-a-long-name-{} 0", i));
    lines.push_back(fmt::format("xreadgroup group a-group-with-a-long-name-{} c count 10 streams KEY >", i));
  }
  expect_counted(lines);
}

// While it exists, reading the whole of a long string crashes the test.
class Unreadable {
 public:
  explicit Unreadable(const std::string& text) : page_(const_cast<char*>(text.data()) + text.size() / 2) {
    page_ -= reinterpret_cast<std::uintptr_t>(page_) % static_cast<std::uintptr_t>(::getpagesize());
    EXPECT_EQ(::mprotect(page_, 1, PROT_NONE), 0);
  }
  ~Unreadable() { ::mprotect(page_, 1, PROT_READ | PROT_WRITE); }
  Unreadable(const Unreadable&) = delete;
  Unreadable& operator=(const Unreadable&) = delete;

 private:
  char* page_;
};

class HiddenWork : public testing::Test {
 protected:
  template <class T>
  const T& stored(std::string_view key) {
    return *value_as<T>(machine_->store().look(key)->second.value.value);
  }

  Machine machine_;
  std::string large_ = std::string(300'000, '0');
};

TEST_F(HiddenWork, MovingAnElementDoesNotReadIt) {
  machine_.apply({"rpush", "l", large_});
  machine_.nobody_waits();
  {
    const Unreadable element(stored<ListValue>("l").elements()[0].text);
    machine_.apply({"rpoplpush", "l", "l"});
    machine_.apply({"lmove", "l", "other", "left", "right"});
  }
  Machine direct;
  direct.apply({"rpush", "other", large_});
  EXPECT_EQ(machine_->store().hash(), direct->store().hash());
  EXPECT_EQ(machine_->store().memory(), direct->store().memory());
}

TEST_F(HiddenWork, ALongValueIsNotParsedAsAnInteger) {
  machine_.apply({"set", "n", large_});
  const Unreadable value(stored<StringValue>("n").text());
  expect_all(machine_, {{"incr n", not_an_integer},
                        {"object encoding n", "\"raw\""},
                        {"incrby m -9223372036854775808", "-9223372036854775808"}});
}

TEST_F(HiddenWork, AnIntersectionReadsOnlyTheSetThatIsCounted) {
  machine_.apply({"sadd", "few", large_, "a"});
  machine_.run("sadd light a b c");
  const Unreadable member(stored<SetValue>("few").members().at(0).first);
  expect_all(machine_, {{"sinterstore both few light", "1"}, {"sintercard 2 few light", "1"}});
}

// The order decides what a later SPOP in the log removes.
TEST_F(HiddenWork, AnIntersectionHasTheOrderOfTheSetWithFewestMembers) {
  machine_.apply({"sadd", "few", "c", large_, "a", "b"});
  expect_all(
      machine_,
      {{"sadd light a b c d e", "5"}, {"sinterstore both light few", "3"}, {"smembers both", R"({"c" "a" "b"})"}});
}

}  // namespace
}  // namespace keelkv
