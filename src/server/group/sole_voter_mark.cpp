#include "server/group/sole_voter_mark.hpp"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "core/base/byte_text.hpp"
#include "core/raft/sole_voter.hpp"

namespace keel {
namespace {

constexpr std::uint64_t mark_bytes = 4096;

}  // namespace

SoleVoterMark::SoleVoterMark(Platform& platform, Disk& disk, const std::filesystem::path& directory, Node& node)
    : platform_(platform), disk_(disk), path_(directory / file_name), node_(node) {
  node_.add_observer(*this);
  const bool has_data = node_.raft().log().last().index > Index(1);  // an emptied log store must not found a cluster
  if (state_ == State::valid && is_sole_voter(node_.raft()) && has_data) node_.expire(Timer::election);
  if (state_ == State::valid) state_ = State::blank;  // reading has invalidated the mark, so it must be rewritten
  update();
}

// A node that has met a cluster with an older claim must listen for it again, even if it is started as `new`. This
// write blocks, because the program is about to end.
void SoleVoterMark::on_event(const Event& event) {
  const auto* const failed = std::get_if<NodeFailed>(&event.what);
  if (failed == nullptr) return update();
  const bool is_stray =
      failed->error.code == ErrorCode::wrong_cluster || failed->error.code == ErrorCode::wrong_incarnation;
  if (std::exchange(state_, State::given_up) != State::absent && is_stray) (void)disk_.replace_now(file_name, {});
}

SoleVoterMark::State SoleVoterMark::read() {
  if (!platform_.has_file(path_)) return State::absent;
  if (platform_.was_read(path_)) return State::invalid;
  auto file = disk_.open(file_name);
  const auto origin = platform_.origin_of(path_);
  if (!file || !origin) return State::invalid;
  const auto bytes = disk_.read_now(**file, 0, origin->size());
  if (!bytes || !std::ranges::equal(*bytes, as_bytes(*origin))) return State::invalid;
  blank_ = std::move(*file);
  return State::valid;
}

// Only a node that has led by itself gets a mark, so restarting a copy twice does not give it one. The file is created
// before the election, so that it is filled by the time that the first command is acknowledged.
void SoleVoterMark::update() {
  const bool exists = state_ == State::blank || state_ == State::valid;
  if (state_ == State::invalid || (exists && !is_sole_voter(node_.raft()))) {
    state_ = State::changing;
    blank_.reset();
    disk_.remove(std::string(file_name), [this](const Result<void>& removed) {
      changed(removed || removed.error().code == ErrorCode::not_found, State::absent);
    });
  } else if (state_ == State::absent && is_sole_voter(node_.raft())) {
    create();
  } else if (state_ == State::blank && node_.raft().role() == RoleName::leader) {
    fill();
  }
}

void SoleVoterMark::create() {
  state_ = State::changing;
  disk_.create(std::string(file_name), mark_bytes, [this](Result<std::unique_ptr<File>> created) {
    if (created) blank_ = std::move(*created);
    changed(created.has_value(), State::blank);
  });
}

void SoleVoterMark::fill() {
  state_ = State::changing;
  const std::string origin = platform_.origin_of(path_).value_or("unknown");
  const Payload bytes = Payload::copy_of(as_bytes(origin));
  disk_.write_sync(*blank_, 0, {{bytes.bytes(), bytes}}, [this](const Result<void>& written) {
    blank_.reset();
    changed(written.has_value(), State::valid);
  });
}

// After an error of the disk, the next change of role or members removes the file, and so does the next start.
void SoleVoterMark::changed(bool has_succeeded, State state) {
  if (state_ == State::given_up) return;
  state_ = has_succeeded ? state : State::invalid;
  if (has_succeeded) update();
}

}  // namespace keel
