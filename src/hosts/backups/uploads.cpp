#include "hosts/backups/uploads.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/base/try.hpp"
#include "hosts/backups/import_voters.hpp"
#include "keel/port/call_options.hpp"
#include "server/group/fencing.hpp"

namespace keel::multi {
namespace {

std::unexpected<Error> upload_has_ended() {
  return fail(ErrorCode::not_found, "the upload has ended, or the host has restarted: begin again");
}

std::unexpected<Error> upload_is_replaced(GroupId group) {
  return fail(ErrorCode::conflict,
              fmt::format("an earlier attempt to restore group {} is being given up: try again", group.value()));
}

bool is_import_of(const Listing& listing, const RestoreRequest& request) {
  const LogBase& base = request.backup.snapshot.base;
  return listing.origin.parent == GroupId() && !listing.was_merged() && listing.origin.range == request.group.range &&
         may_be_imported_from(listing.birth.position, base.position, request.fencing) &&
         listing.birth.time == base.time;
}

}  // namespace

void Uploads::begin(RestoreRequest request, Completion<CopyReply> done) {
  auto then = [this, request = std::move(request), done = std::move(done)](const Result<ReadPoint>& fresh) mutable {
    const Result<void> possible = fresh ? complete(request) : std::unexpected(fresh.error());
    if (!possible) return done(std::unexpected(possible.error()));
    const std::uint64_t number = (needs_.random.next() >> 12) + 1;  // readers of JSON round larger ones
    uploads_.try_emplace(number, needs_.executor, GroupId(request.group.id), std::move(done));
    const SnapshotInfo& snapshot = request.backup.snapshot;
    Imports::Stream stream{snapshot.base, request.group.range ? snapshot.bytes : 0,
                           std::bind_front(&Uploads::read, this, number)};
    needs_.imports.begin({.group = std::move(request.group), .fencing = request.fencing, .is_planned = true},
                         std::move(stream), CallOptions().timeout, std::bind_front(&Uploads::end, this, number));
  };
  needs_.catalogue_calls.read({}, std::move(then));
}

// Chooses the id and the voters.
Result<void> Uploads::complete(RestoreRequest& request) {
  if (is_stopped_) return fail(ErrorCode::stopping, "this host is closed");
  NewGroup& group = request.group;
  const GroupId id(group.id);
  const auto open = std::ranges::find(uploads_, id, [](const auto& each) { return each.second.group; });
  if (open != uploads_.end()) {
    if (!open->second.is_complete) end(open->first, upload_is_replaced(id));
    return upload_is_replaced(id);
  }
  if (uploads_.size() >= Imports::max_active)
    return fail(ErrorCode::overloaded, "this host is restoring too many groups at once; try again later");
  const Listing* const earlier = needs_.catalogue.find(id);
  if (earlier != nullptr && is_import_of(*earlier, request)) return resume(*earlier, group);
  if (group.range && (earlier != nullptr || needs_.catalogue.state().removed.contains(id)))
    group.id = needs_.management.next_automatic_id().value();
  KEEL_ASSIGN(const Hosts proposed, needs_.placer.propose_voters());
  const std::size_t count = proposed.empty() || group.min_election_voters != 0 ? request.replicas : proposed.size();
  const ImportVoters voters(needs_, needs_.management, needs_.reporter,
                            {count, request.backup.snapshot.bytes, group.range.has_value(), proposed});
  if (voters.should_leave_to_others())
    return fail(ErrorCode::overloaded,
                "this host's disk is too full for the group: name the admin ports of other hosts too");
  group.voters = voters.choose();
  group.min_election_voters = std::min(group.min_election_voters, static_cast<std::uint32_t>(group.voters.size()));
  for (const std::uint64_t voter : group.voters) {
    if (needs_.links.works(NodeId(voter))) continue;
    return fail(ErrorCode::no_quorum, fmt::format("a group needs {} hosts, and host {} is down: start it, or remove it",
                                                  group.voters.size(), voter));
  }
  return {};
}

// Another host's attempt is given up, which frees the id. That is safe for a group that needs other voters before it
// takes a command.
Result<void> Uploads::resume(const Listing& earlier, NewGroup& group) {
  const Origin& origin = earlier.origin;
  const NodeId founder = origin.founders.front();
  if (founder != needs_.links.self()) {
    if (!earlier.is_unborn || earlier.voters.size() == 1) {
      return fail(
          ErrorCode::conflict,
          fmt::format("host {} is restoring group {}: start that host and name its admin port too, or remove the group",
                      founder.value(), origin.group.value()));
    }
    needs_.management.refuse(origin, upload_is_replaced(origin.group).error());
    return upload_is_replaced(origin.group);
  }
  group.voters.clear();
  for (const NodeId voter : earlier.voters)
    group.voters.push_back(voter.value());
  group.min_election_voters = origin.min_election_voters;
  return {};
}

void Uploads::read(std::uint64_t number, std::size_t max_bytes, FunctionSource::Done done) {
  if (is_stopped_) return;
  const auto found = uploads_.find(number);
  if (found == uploads_.end()) return done(upload_has_ended());
  Upload& upload = found->second;
  if (upload.taken < upload.part.size() || upload.is_complete) {
    const ByteView piece = as_bytes(std::string_view(upload.part).substr(upload.taken, max_bytes));
    upload.taken += piece.size();
    return done(std::vector(piece.begin(), piece.end()));
  }
  upload.reader = std::move(done);
  upload.wanted = max_bytes;
  upload.expiry.after(
      patience, [this, number] { end(number, fail(ErrorCode::timed_out, "the restore was interrupted: repeat it")); });
  std::exchange(upload.sender, nullptr)(CopyReply{upload.group.value(), number});
}

void Uploads::add_part(const RestorePart& part, Completion<CopyReply> done) {
  const auto found = uploads_.find(part.upload);
  if (found == uploads_.end()) return done(upload_has_ended());
  Upload& upload = found->second;
  if (!upload.reader || part.offset != upload.received)
    return done(
        fail(ErrorCode::invalid, fmt::format("expected one part at a time, and next byte {}", upload.received)));
  upload.expiry.cancel();
  upload.sender = std::move(done);
  upload.part = part.bytes;
  upload.taken = 0;
  upload.received += part.bytes.size();
  upload.is_complete = part.bytes.empty();
  read(part.upload, upload.wanted, std::exchange(upload.reader, nullptr));
}

// An import that waits for a part fails, and the catalogue forgets its group.
void Uploads::end(std::uint64_t number, const Result<void>& result) {
  const auto ended = uploads_.extract(number);
  if (!ended) return;
  Upload& upload = ended.mapped();
  if (upload.reader) upload.reader(result ? upload_has_ended() : std::unexpected(result.error()));
  if (upload.sender)
    upload.sender(result ? Result<CopyReply>(CopyReply{upload.group.value()}) : std::unexpected(result.error()));
}

void Uploads::stop() {
  is_stopped_ = true;
  for (auto& [number, upload] : std::exchange(uploads_, {})) {
    if (upload.sender) upload.sender(fail(ErrorCode::stopping, "this host is closed"));
  }
}

}  // namespace keel::multi
