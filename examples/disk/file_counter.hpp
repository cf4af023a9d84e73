// Counts commands in a file of its own. To stay short, it rewrites the whole file for each batch.
#pragma once

#include <charconv>
#include <filesystem>
#include <fstream>
#include <keel/port/durable_machine.hpp>
#include <keel/port/snapshot_source.hpp>
#include <sstream>

#include <cereal/archives/binary.hpp>
#include <cereal/types/map.hpp>
#include <cereal/types/string.hpp>

class FileCounter : public keel::DurableMachine {
 public:
  // The file is never synced, so a power failure can leave it damaged. The counter then starts empty, and Keel fills it
  // again from its snapshot and its log.
  explicit FileCounter(std::string path) : path_(std::move(path)) {
    std::ifstream file(path_);
    std::size_t checksum = 0;
    if (!(file >> checksum).ignore()) return;
    std::stringstream bytes;
    bytes << file.rdbuf();
    if (checksum != std::hash<std::string>()(bytes.str())) return;
    cereal::BinaryInputArchive archive(bytes);
    archive(applied_, count_, values_);
  }

  std::uint64_t count() const { return count_; }

  keel::Index applied() override { return keel::Index(applied_); }
  keel::Result<Values> values() override { return Values(values_.begin(), values_.end()); }

  void apply_with(std::span<keel::Command> commands, keel::Index up_to, Finish finish,
                  keel::Completion<keel::Replies> done) override {
    keel::Replies replies(commands.size());
    for (keel::Reply& reply : replies)
      reply = std::to_string(++count_);
    const keel::Result<void> saved = save(up_to, finish ? finish(replies) : Values());
    if (!saved) return done(std::unexpected(saved.error()));
    done(std::move(replies));
  }

  keel::Result<std::unique_ptr<keel::SnapshotSource>> snapshot() override {
    return keel::make_snapshot_source([text = std::to_string(count_)]() mutable { return std::exchange(text, {}); });
  }

  void restore_with(std::unique_ptr<keel::SnapshotSource> source, keel::Index index, Values values,
                    keel::Completion<void> done) override {
    const auto text = std::make_shared<std::string>();
    const auto collect = [text](std::string_view piece) -> keel::Result<void> {
      *text += piece;
      return {};
    };
    keel::read_snapshot(
        std::move(source), collect,
        [this, text, index, values = std::move(values), done = std::move(done)](keel::Result<void> read) mutable {
          if (!read) return done(std::move(read));
          if (std::from_chars(text->data(), text->data() + text->size(), count_).ec != std::errc())
            return done(keel::fail(keel::ErrorCode::invalid, "invalid snapshot: expected a number"));
          values_.clear();
          done(save(index, values));
        });
  }

 private:
  // Writes the index, the state and Keel's values together. The rename replaces all three or none.
  keel::Result<void> save(keel::Index index, const Values& changes) {
    applied_ = index.value();
    for (const auto& [name, value] : changes) {
      values_[name] = value;
      if (value.empty()) values_.erase(name);
    }
    std::ostringstream bytes;
    cereal::BinaryOutputArchive archive(bytes);
    archive(applied_, count_, values_);

    const std::string next = path_ + ".new";
    std::ofstream file(next);
    file << std::hash<std::string>()(bytes.str()) << "\n" << bytes.str() << std::flush;
    if (!file || std::rename(next.c_str(), path_.c_str()) != 0)
      return keel::fail(keel::ErrorCode::io, "cannot write " + path_);
    return {};
  }

  std::string path_;
  std::uint64_t applied_ = 0;
  std::uint64_t count_ = 0;
  std::map<std::string, std::string> values_;  // Keel's sessions and timers
};
