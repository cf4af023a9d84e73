#pragma once

#include <gmock/gmock.h>

#include "crash_vfs.hpp"
#include "sql_life.hpp"
#include "temporary_directory.hpp"

namespace keel::test {

// A store with the table t(id, a), and others like it.
class SqlFixture : public testing::Test {
 protected:
  void SetUp() override { restart(); }

  [[nodiscard]] std::unique_ptr<SqlLife> open(const std::string& name) const {
    SqliteOptions own = options_;
    own.file = directory_.path() / name;
    auto life = std::make_unique<SqlLife>(std::move(own));
    life->level = level_;
    return life;
  }
  void restart() {
    life_.reset();
    life_ = open("one.db");
    ASSERT_TRUE(life_->found) << life_->found.error().message;
  }
  void use_level(std::uint32_t level) { life_->level = level_ = level; }
  std::string sql(const std::string& text) { return life_->sql(text); }
  // Another store, made from a snapshot of this one.
  [[nodiscard]] std::unique_ptr<SqlLife> copy(const std::string& name = "copy.db") {
    auto other = open(name);
    const auto bytes = life_->save();
    const auto loaded = bytes ? other->load(*bytes, life_->applied) : std::unexpected(bytes.error());
    EXPECT_TRUE(loaded) << loaded.error().message;
    return other;
  }

  CrashVfs& files_ = CrashVfs::get();
  TemporaryDirectory directory_;
  std::filesystem::path file_ = directory_.path() / "one.db";
  SqliteOptions options_{
      .file = {}, .schema = "CREATE TABLE t(id INTEGER PRIMARY KEY, a UNIQUE)", .execute = SqlRunner()};
  std::uint32_t level_ = newest_format;
  std::unique_ptr<SqlLife> life_;
};

}  // namespace keel::test
