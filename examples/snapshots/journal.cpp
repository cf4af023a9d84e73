// A journal that is durable by itself: each command becomes a line of a file. The file is the whole state, so a restart
// applies only the commands that it lacks, and a snapshot is the file up to its present end.
//
// The file is never synced, which would delay heartbeats. What a power failure takes from it is still in Keel's log or in
// a snapshot. The checksums tell how far the file is intact, and Keel applies the rest again.
#include <algorithm>
#include <fstream>
#include <iostream>
#include <keel/port/snapshot_source.hpp>
#include <keel/replica/lite.hpp>

using namespace keel;

class Journal : public StateMachine {
 public:
  explicit Journal(const std::string& path) : path_(path) {
    std::ofstream(path_, std::ios::app);  // creates it
    file_.open(path_, std::ios::in | std::ios::out);
    for (std::string line; std::getline(file_, line) && !file_.eof();) {
      const Index index(std::strtoull(line.c_str(), nullptr, 10));
      const std::string text = line.substr(line.find(' ', line.find(' ') + 1) + 1);
      if (line + "\n" != line_of(index, text)) break;  // the rest was lost
      applied_ = index;
      if (text.empty()) break;  // the mark at the end
      ++lines_;
      size_ += line.size() + 1;
    }
    file_.clear();
  }

  std::size_t lines() const { return lines_; }

  Index applied() override { return applied_; }

  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
    std::string lines;
    Replies replies;
    for (const Command& command : commands) {
      const bool valid = !command.text().empty() && !command.text().contains('\n');
      if (valid) lines += line_of(command.index, command.text());
      replies.push_back(valid ? std::to_string(++lines_) : "expected one line");
    }
    const auto written = write(lines, up_to);
    done(written ? Result<Replies>(std::move(replies)) : std::unexpected(written.error()));
  }

  // Lines never change, so nothing is copied: the file may grow meanwhile.
  Result<std::unique_ptr<SnapshotSource>> snapshot() override {
    return make_snapshot_source([file = std::ifstream(path_), left = size_]() mutable -> Result<std::string> {
      std::string piece(std::min<std::size_t>(left, 64 << 10), '\0');
      if (!file.read(piece.data(), std::ssize(piece))) return fail(ErrorCode::io, "cannot read the journal");
      left -= piece.size();
      return piece;
    });
  }

  // The old file stays until the new one is complete.
  void restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) override {
    const std::string next = path_ + ".new";
    file_ = std::fstream(next, std::ios::in | std::ios::out | std::ios::trunc);
    lines_ = size_ = 0;
    read_snapshot(
        std::move(source),
        [this, index](std::string_view piece) {
          lines_ += static_cast<std::size_t>(std::ranges::count(piece, '\n'));
          return write(piece, index);
        },
        [this, next, done = std::move(done)](Result<void> read) mutable {
          if (read && std::rename(next.c_str(), path_.c_str()) != 0)
            read = fail(ErrorCode::io, "cannot rename " + next);
          done(std::move(read));
        });
  }

 private:
  // INDEX CHECKSUM TEXT
  static std::string line_of(Index index, std::string_view text) {
    std::string line = std::to_string(index.value()) + " ";
    std::uint64_t sum = 14695981039346656037u;  // FNV-1a
    for (const char c : line + std::string(text))
      sum = (sum ^ static_cast<unsigned char>(c)) * 1099511628211u;
    return line + std::to_string(sum) + " " + std::string(text) + "\n";
  }

  // After the lines comes a mark without text: the state is the one after this entry, which may be one of Raft's own. The
  // next write replaces it.
  Result<void> write(std::string_view lines, Index up_to) {
    file_.seekp(static_cast<std::streamoff>(size_));
    if (!(file_ << lines << line_of(up_to, "") << std::flush)) return fail(ErrorCode::io, "cannot write the journal");
    size_ += lines.size();
    applied_ = up_to;
    return {};
  }

  std::string path_;
  std::fstream file_;
  std::size_t size_ = 0;  // of the lines, without the mark
  std::size_t lines_ = 0;
  Index applied_;
};

int main(int, char** argv) {  // journal ID DIRECTORY
  Journal journal(std::string(argv[2]) + ".journal");
  const std::map<std::uint64_t, std::string> all{{1, "127.0.0.1:7121"}, {2, "127.0.0.1:7122"}, {3, "127.0.0.1:7123"}};
  auto replica = Replica::open({.cluster = "journal",
                                .id = std::stoull(argv[1]),
                                .members = all,
                                .directory = argv[2],
                                // Often, to show it: the default is 64 MiB.
                                .tune = [](ReplicaSettings& settings) { settings.node.snapshot_log_bytes = 10'000; },
                                // Only a DurableMachine can store Keel's sessions with its files.
                                .exactly_once = false},
                               journal);
  if (!replica) return std::cerr << replica.error().message << "\n", 1;
  for (std::string line; std::getline(std::cin, line);) {  // adds the line and prints its number
    if (line.empty()) {                                    // prints the number of lines
      const auto lines = replica->read([&] { return std::to_string(journal.lines()); }).get();
      std::cout << (lines ? *lines : lines.error().message) << std::endl;
    } else {
      const auto number = replica->submit(line).get();
      std::cout << (number ? number->reply : number.error().message) << std::endl;
    }
  }
}
