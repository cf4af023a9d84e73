#include "hosts/backups/recoveries.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "hosts/backups/import_voters.hpp"
#include "hosts/backups/inventory.hpp"
#include "keel/port/call_options.hpp"

namespace keel::multi {
namespace {

ImportedState::Rewind rewind_in_memory(std::vector<std::byte> state) {
  return [bytes = std::make_shared<const std::vector<std::byte>>(std::move(state))] {
    return std::make_unique<FunctionSource>(
        [bytes, rest = ByteView(*bytes)](std::size_t max_bytes, FunctionSource::Done done) mutable {
          const ByteView piece = rest.first(std::min(max_bytes, rest.size()));
          rest = rest.subspan(piece.size());
          done(std::vector(piece.begin(), piece.end()));
        });
  };
}

}  // namespace

void Recoveries::begin(const RecoverRequest& request, Completion<CopyReply> done) {
  needs_.catalogue_calls.read({}, [this, request, done = std::move(done)](const Result<ReadPoint>& fresh) mutable {
    const auto lost = fresh ? find_lost(request) : std::unexpected(fresh.error());
    lost ? copy(request, std::move(done)) : done(std::unexpected(lost.error()));
  });
}

Result<const Listing*> Recoveries::find_lost(const RecoverRequest& request) const {
  const GroupId id(request.id);
  const Listing* const lost = needs_.catalogue.find(id);
  if (lost == nullptr) return std::unexpected(needs_.catalogue.why_missing(id));
  if (needs_.reconciler.find(GroupId(request.source)) == nullptr)
    return std::unexpected(Loops::missing_error(GroupId(request.source)));
  if (request.source != request.id && !lost->range)
    return fail(ErrorCode::invalid, "only a range can be recovered from the replica of another group");
  if (has_majority_here(needs_, needs_.log, *lost)) return std::unexpected(majority_is_back(id));
  return lost;
}

// A log that grows meanwhile shows that the group has had a leader.
void Recoveries::copy(const RecoverRequest& request, Completion<CopyReply> done) {
  const GroupId source(request.source);
  const LogPosition last = needs_.reconciler.last_entry_of(source);
  auto then = [this, request, source, last, done = std::move(done)](const Result<BackupInfo>& made) mutable {
    if (!made) return done(std::unexpected(made.error()));
    std::vector<std::byte> state = needs_.log_backups.take();
    const auto lost = find_lost(request);
    if (!lost) return done(std::unexpected(lost.error()));
    if (needs_.reconciler.last_entry_of(source) != last)
      return done(fail(ErrorCode::conflict, "the replica's log has changed while it was copied: try again"));
    const GroupId by = request.new_id == 0 ? needs_.management.next_automatic_id() : GroupId(request.new_id);
    replace(**lost, by, *made, std::move(state), std::move(done));
  };
  needs_.log_backups.save(source, Index(request.last_index), std::move(then));
}

void Recoveries::replace(const Listing& lost, GroupId by, const BackupInfo& copy, std::vector<std::byte> state,
                         Completion<CopyReply> done) {
  const Origin& origin = lost.origin;
  NewGroup group{by.value(), {}, origin.data, lost.range};
  // A repetition with the same id must name the same voters.
  const Listing* const earlier = needs_.catalogue.find(by);
  if (earlier != nullptr && needs_.catalogue.replaced_by(*earlier) == &lost &&
      earlier->origin.founders.front() == needs_.links.self()) {
    for (const NodeId voter : earlier->voters)
      group.voters.push_back(voter.value());
  } else if (earlier != nullptr) {
    return done(fail(ErrorCode::exists, fmt::format("there is a group {} already: choose a new id", by.value())));
  } else {
    const Hosts proposed = needs_.placer.propose_voters().value_or(Hosts());
    const ImportVoters::Group wanted{lost.voters.size(), state.size(), lost.range.has_value(), proposed};
    group.voters = ImportVoters(needs_, needs_.management, needs_.reporter, wanted).choose();
  }
  group.min_election_voters = std::min(origin.min_election_voters, static_cast<std::uint32_t>(group.voters.size()));
  needs_.log_line(
      LogLevel::warn,
      fmt::format("replacing group {}, which has no majority, by group {} with the entries of group {} up to {}",
                  origin.group.value(), by.value(), copy.from.group.value(),
                  copy.snapshot.base.position.index.value()));
  Imports::Open open = [copy, rewind = rewind_in_memory(std::move(state)), sessions = needs_.imports.session_choice()] {
    return ImportedState::of(copy, rewind, sessions);
  };
  needs_.imports.begin({.group = std::move(group), .replaces = origin.group, .is_planned = true}, std::move(open),
                       CallOptions().timeout, [by, done = std::move(done)](const Result<void>& saved) mutable {
                         done(saved ? Result<CopyReply>(CopyReply{by.value()}) : std::unexpected(saved.error()));
                       });
}

}  // namespace keel::multi
