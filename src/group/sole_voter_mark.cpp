#include "group/sole_voter_mark.hpp"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

namespace keel {
namespace {

constexpr std::uint64_t mark_bytes = 4096;

}  // namespace

SoleVoterMark::SoleVoterMark(Platform& platform, Disk& disk, const std::filesystem::path& directory, Node& node)
    : platform_(platform), disk_(disk), path_(directory / file_name), node_(node) {
  node_.add_observer(*this);
  if (state_ == State::valid && is_alone()) node_.expire(Timer::election);
  update();
}

// A node that has met a cluster with an older claim must listen for it again, even if it is started as `new`. This write blocks, because the program is about to end.
void SoleVoterMark::on_event(const Event& event) {
  const auto* const failed = std::get_if<NodeFailed>(&event.what);
  if (failed == nullptr) return update();
  const bool is_stray =
      failed->error.code == ErrorCode::wrong_cluster || failed->error.code == ErrorCode::wrong_incarnation;
  if (std::exchange(state_, State::given_up) != State::absent && is_stray) (void)disk_.replace_now(file_name, {});
}

SoleVoterMark::State SoleVoterMark::read() {
  if (!platform_.has_file(path_)) return State::absent;
  const auto file = disk_.open(file_name);
  const auto origin = platform_.origin_of(path_);
  if (!file || !origin) return State::invalid;
  const auto bytes = disk_.read_now(**file, 0, origin->size());
  return bytes && std::ranges::equal(*bytes, std::as_bytes(std::span(*origin))) ? State::valid : State::invalid;
}

bool SoleVoterMark::is_alone() const {
  const Raft& raft = node_.raft();
  return raft.log().last().index > Index(1) &&
         raft.cluster().is_quorum([&](NodeId id) { return id == raft.options().id; });
}

// Only a node that has led by itself gets a mark, so restarting a copy twice does not help it.
void SoleVoterMark::update() {
  if (state_ == State::invalid || (state_ == State::valid && !is_alone())) {
    state_ = State::changing;
    disk_.remove(std::string(file_name),
                 [this](const Result<void>& removed) { changed(removed.has_value(), State::absent); });
  } else if (state_ == State::absent && is_alone() && node_.raft().role() == RoleName::leader) {
    state_ = State::changing;
    create();
  }
}

void SoleVoterMark::create() {
  disk_.create(std::string(file_name), mark_bytes, [this](Result<std::unique_ptr<File>> created) {
    if (!created || state_ == State::given_up) return;
    const std::string origin = platform_.origin_of(path_).value_or("unknown");
    const Payload bytes = Payload::copy_of(std::as_bytes(std::span(origin)));
    const std::shared_ptr<File> file = std::move(*created);
    disk_.write_sync(*file, 0, {{bytes.bytes(), bytes}},
                     [this, file](const Result<void>& written) { changed(written.has_value(), State::valid); });
  });
}

// After an error of the disk, the next start looks again.
void SoleVoterMark::changed(bool has_succeeded, State state) {
  if (!has_succeeded || state_ == State::given_up) return;
  state_ = state;
  update();
}

}  // namespace keel
