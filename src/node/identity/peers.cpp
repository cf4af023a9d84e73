#include "node/identity/peers.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/raft/bytes.hpp"
#include "core/wire/fields.hpp"
#include "keel/raft/write.hpp"
#include "node/identity/founding_number.hpp"

namespace keel {
namespace {

constexpr std::uint8_t notes_version = 4;
constexpr std::uint8_t notes_version_of_level_two = 5;  // with more fields at the end
constexpr std::size_t fixed_size = 1 + 8 + 4 + 1 + 16 + 1 + 8 + 2 + 4;
constexpr std::size_t max_genesis = 128 + max_members * (24 + 2 * max_name_bytes) + max_name_bytes;
constexpr std::size_t peer_size = 8 + 8 + 4 + 4 + 8;
constexpr std::size_t draw_size = 4;
constexpr std::size_t level_two_size(std::size_t digests) { return 8 + 1 + digests * (8 + 4 + 8); }
static_assert(fixed_size + max_genesis + (Peers::max_peers + 1) * peer_size + Notes::max_draws * draw_size +
                  level_two_size(Notes::max_snapshot_digests) + 8 + max_hold_table_bytes <=
              max_notes_bytes);

// The most starts of a node that a peer may have missed: one per second for half a year.
constexpr std::uint32_t max_starts_missed = 1u << 24;

bool is_impossible(std::uint32_t starts, std::uint32_t known) {
  return starts > known && starts - known > max_starts_missed;
}

constexpr const char* advice = "see 'A node that lost its directory' in docs/guide/troubleshooting.md";

// Leaves bytes unread if they are invalid.
void read_holds(wire::Reader& reader, Notes& notes) {
  wire::Reader ahead = reader;
  ahead(notes.holds_at);
  auto holds = decode_hold_table({ahead.at(), ahead.left()});
  if (!ahead.ok() || !holds || notes.holds_at == Index()) return;
  notes.holds = std::move(*holds);
  reader.skip(reader.left());
}

}  // namespace

std::vector<std::byte> encode(const Notes& notes) {
  LogPosition acknowledged = notes.acknowledged;
  StoredRecoveryState recovery_state = pack(notes.recovery_state, notes.starts, acknowledged);
  recovery_state.bits |= bits_of(notes.stack);
  const bool has_recovery_state = recovery_state.bits != 0;
  const std::size_t peers = notes.peers.size() + (has_recovery_state ? 1 : 0);
  std::vector<std::byte> bytes(fixed_size + notes.genesis.size() + peers * peer_size + notes.draws.size() * draw_size +
                               (notes.has_level_two ? level_two_size(notes.snapshot_digests.size()) : 0));
  wire::Writer writer(bytes.data());
  writer(notes.has_level_two ? notes_version_of_level_two : notes_version, notes.incarnation, notes.starts,
         notes.outdated, acknowledged, notes.joining, notes.founding, notes.genesis, static_cast<std::uint32_t>(peers));
  if (has_recovery_state)
    writer(nobody, recovery_state.doubted_term, recovery_state.starts, recovery_state.bits,
           recovery_state.acknowledged);
  for (const auto& [id, peer] : notes.peers)
    writer(id, peer.incarnation, peer.run.count, peer.run.drawn, peer.added);
  for (const std::uint32_t drawn : notes.draws)
    writer(drawn);
  if (!notes.has_level_two) return bytes;
  writer(notes.differs_at, static_cast<std::uint8_t>(notes.snapshot_digests.size()));
  for (const MachineReport::Digest& digest : notes.snapshot_digests)
    writer(digest.index, digest.method, digest.value);
  if (notes.holds_at == Index()) return bytes;
  ByteWriter rest(bytes);
  rest.put(notes.holds_at);
  rest.bytes(encode_hold_table(notes.holds));
  return bytes;
}

Result<Notes> decode_notes(ByteView bytes) {
  Notes notes;
  std::uint8_t version = 0;
  std::uint32_t peers = 0;
  wire::Reader reader(bytes);
  reader(version);
  notes.has_level_two = version == notes_version_of_level_two;
  if (reader.ok() && version != notes_version && !notes.has_level_two) {
    return fail(ErrorCode::wrong_version,
                fmt::format("this node's notes have version {}, this build reads versions {} and {}", version,
                            notes_version, notes_version_of_level_two));
  }
  reader(notes.incarnation, notes.starts, notes.outdated, notes.acknowledged, notes.joining, notes.founding,
         notes.genesis, peers);
  for (std::uint32_t i = 0; i < peers && reader.ok(); ++i) {
    NodeId id;
    Notes::Peer peer;
    reader(id, peer.incarnation, peer.run.count, peer.run.drawn, peer.added);
    if (!notes.peers.empty() && id <= notes.peers.rbegin()->first) break;  // not in order: damaged
    notes.peers.emplace(id, peer);
  }
  notes.draws.resize(std::min(notes.starts, Notes::max_draws));
  for (std::uint32_t& drawn : notes.draws)
    reader(drawn);
  std::uint8_t digests = 0;
  if (notes.has_level_two) reader(notes.differs_at, digests);
  notes.snapshot_digests.resize(digests);
  for (MachineReport::Digest& digest : notes.snapshot_digests)
    reader(digest.index, digest.method, digest.value);
  if (notes.has_level_two && reader.ok() && reader.left() > 0) read_holds(reader, notes);
  const bool whole = reader.ok() && digests <= Notes::max_snapshot_digests && reader.left() == 0 &&
                     notes.peers.size() == peers && peers <= Peers::max_peers + notes.peers.count(nobody);
  const auto first = notes.peers.extract(nobody);
  const Notes::Peer stored = first ? first.mapped() : Notes::Peer{};
  notes.recovery_state = unpack({stored.incarnation.value(), stored.run.count, stored.run.drawn, stored.added},
                                notes.starts, notes.acknowledged);
  if (stored.run.count == notes.starts) notes.stack = stack_record_in(stored.run.drawn);
  if (whole && notes.incarnation != Incarnation()) return notes;
  return fail(ErrorCode::corrupt,
              "this node's notes, which its log store keeps, are damaged: treat this node's data as "
              "lost (docs/guide/troubleshooting.md)");
}

Peers::Peers(ClusterId cluster, Notes notes, std::uint64_t drawn, std::vector<NodeId> forgotten)
    : cluster_(cluster), forgotten_(std::move(forgotten)), notes_(std::move(notes)) {
  if (notes_.incarnation == Incarnation()) notes_.incarnation = Incarnation(drawn == 0 ? 1 : drawn);
  run_ = {++notes_.starts, static_cast<std::uint32_t>(drawn >> 32)};
  if (notes_.draws.size() == Notes::max_draws) notes_.draws.erase(notes_.draws.begin());
  notes_.draws.push_back(run_.drawn);
}

void Peers::follow(const std::shared_ptr<const Configuration>& configuration, NodeId self) {
  if (configuration == configuration_) return;
  configuration_ = configuration;
  const Member* member = configuration->find(self);
  const bool has_no_notes = notes_.incarnation == directory_without_notes;
  is_recorded_ = member != nullptr && (member->directory == notes_.incarnation || has_no_notes);
  added_ = is_recorded_ || (member != nullptr && member->directory == Incarnation()) ? member->added : Index();
  successors_.erase_if([this](const auto& successor) {
    const Incarnation directory = named(successor.first);
    return directory == Incarnation() || directory == successor.second;
  });
}

Incarnation Peers::named(NodeId peer) const {
  const Member* member = configuration_ == nullptr ? nullptr : configuration_->find(peer);
  const auto met = notes_.peers.find(peer);
  const bool has_no_notes = met != notes_.peers.end() && met->second.incarnation == directory_without_notes;
  if (member != nullptr && has_no_notes) return directory_without_notes;
  return member == nullptr || std::ranges::count(forgotten_, peer) > 0 ? Incarnation() : member->directory;
}

std::vector<Records::Directory> Peers::unrecorded(NodeId self) const {
  std::vector<Records::Directory> directories;
  for (const Member& member : configuration_->members) {
    if (member.directory != Incarnation() && forgotten_.empty()) continue;
    const auto met = notes_.peers.find(member.id);
    if (member.id == self) {
      if (member.directory == Incarnation()) directories.push_back({self, notes_.incarnation});
    } else if (named(member.id) == Incarnation() && met != notes_.peers.end() && met->second.added >= member.added &&
               met->second.incarnation != member.directory) {
      directories.push_back({member.id, met->second.incarnation});
    }
  }
  return directories;
}

bool Peers::is_successor(const PeerMessage& message) const {
  const auto successor = successors_.find(message.from);
  return successor != successors_.end() && successor->second == message.sender.incarnation;
}

Sender Peers::sender_to(NodeId peer) const {
  const auto successor = successors_.find(peer);
  const Incarnation wanted = successor == successors_.end() ? named(peer) : successor->second;
  const auto known = notes_.peers.find(peer);
  if (known == notes_.peers.end() || (wanted != Incarnation() && wanted != known->second.incarnation))
    return {cluster_, notes_.incarnation, run_, wanted, {}, added_};
  return {cluster_, notes_.incarnation, run_, known->second.incarnation, known->second.run, added_};
}

Peers::Verdict Peers::judge_remembered_run(const Run& met) const {
  if (met == Run()) return Verdict::known;  // the peer remembers nothing about this node
  if (met.count > run_.count) return Verdict::outdates_us;
  const std::size_t starts_ago = run_.count - met.count;
  if (starts_ago >= notes_.draws.size()) return Verdict::cannot_tell;
  const std::uint32_t drawn = notes_.draws[notes_.draws.size() - 1 - starts_ago];
  return drawn == met.drawn ? Verdict::known : Verdict::outdates_us;
}

bool Peers::has_other_founding(const Sender& sender) const {
  return !may_be_same_founding(sender.founding, notes_.founding);
}

Peers::Verdict Peers::judge(const PeerMessage& message) const {
  const Sender& sender = message.sender;
  if (sender.cluster != cluster_) return Verdict::other_cluster;
  if (has_other_founding(sender)) return Verdict::other_founding;
  const auto known = notes_.peers.find(message.from);
  const std::uint32_t known_starts = known == notes_.peers.end() ? 0 : known->second.run.count;
  if (is_impossible(sender.run.count, known_starts) || is_impossible(sender.peer_run.count, run_.count)) {
    return Verdict::impossible;
  }
  if (notes_.incarnation != directory_without_notes) {
    if (sender.peer != Incarnation() && sender.peer != notes_.incarnation) return Verdict::refuses_us;
    if (const Verdict us = judge_remembered_run(sender.peer_run); us != Verdict::known) return us;
  }
  if (sender.incarnation == directory_without_notes) {
    return known != notes_.peers.end() && known->second.run == sender.run ? Verdict::known : Verdict::unknown;
  }
  const Incarnation directory = named(message.from);
  if (directory != Incarnation() && directory != sender.incarnation) return Verdict::lost_disk;
  if (known == notes_.peers.end()) return Verdict::unknown;
  const Notes::Peer& peer = known->second;
  if (peer.incarnation != sender.incarnation) return directory == Incarnation() ? Verdict::lost_disk : Verdict::unknown;
  if (peer.run == sender.run) return Verdict::known;
  return sender.run.count > peer.run.count ? Verdict::new_run : Verdict::old_copy;
}

Error Peers::explain(Verdict verdict, const PeerMessage& message) const {
  const auto from = message.from.value();
  switch (verdict) {
    case Verdict::other_cluster:
      return {
          ErrorCode::wrong_cluster,
          fmt::format("node {} belongs to another cluster ({:016x}, this node's is {:016x}): they were started with "
                      "different names, members, addresses or constants, or an address leads to the wrong cluster",
                      from, message.sender.cluster.value(), cluster_.value())};
    case Verdict::other_founding:
      if (have_same_source(message.sender.founding, notes_.founding)) {
        return {ErrorCode::wrong_cluster,
                fmt::format("node {} was restored from the same backup as this node, but the restore was repeated on "
                            "only one of them, and the two now have different histories: move the directories of the "
                            "history that you do not want aside, and let those nodes join with empty ones",
                            from)};
      }
      return {
          ErrorCode::wrong_cluster,
          fmt::format("node {} belongs to another cluster that began with the same name, members and addresses: an "
                      "address leads to the wrong cluster, most nodes were once started with empty directories, or "
                      "they were restored from other backups or with another `FencingOptions::above`. Let the nodes "
                      "of the cluster that you do not want join with empty directories",
                      from)};
    case Verdict::lost_disk:
      return {
          ErrorCode::wrong_incarnation,
          fmt::format("node {} has another data directory than before, and so not the member's votes and acknowledged "
                      "entries. Unless it is joining now: stop it if it was replaced; otherwise start it on the "
                      "member's directory, or {}",
                      from, advice)};
    case Verdict::old_copy:
      return {
          ErrorCode::wrong_incarnation,
          fmt::format("node {} runs on an older copy of its data directory (start {}, but a later start is known): its "
                      "votes and acknowledged entries since then are missing; {}",
                      from, message.sender.run.count, advice)};
    case Verdict::refuses_us:
      return {ErrorCode::wrong_incarnation,
              fmt::format(
                  "node {} remembers another data directory of this node; this one lacks the votes and "
                  "acknowledged entries of that one: if it ran with an empty directory meanwhile, start it again; if "
                  "another server has replaced it, leave it stopped; otherwise "
                  "start it on the member's directory, or {}",
                  from, advice)};
    case Verdict::outdates_us:
      return {
          ErrorCode::wrong_incarnation,
          fmt::format("node {} remembers a start of this node that is missing from this data directory: it is an older "
                      "copy, or a copy of it runs elsewhere; votes and acknowledged entries since then are missing; {}",
                      from, advice)};
    case Verdict::cannot_tell:
      return {ErrorCode::wrong_incarnation,
              fmt::format("node {} last met this node more than {} starts ago, so this data directory may be an "
                          "older copy; {}",
                          from, Notes::max_draws, advice)};
    case Verdict::known:
    case Verdict::new_run:
    case Verdict::unknown:
    case Verdict::impossible: break;
  }
  return {ErrorCode::invalid, fmt::format("node {} is not refused", from)};
}

bool Peers::is_confirmed(const PeerMessage& message) const {
  const auto* introduction = std::get_if<Introduction>(&message.body);
  if (introduction == nullptr || introduction->wants_answer) return false;
  return introduction->confirmed == sender_to(message.from).peer_run;
}

bool Peers::forget_replaced(const PeerMessage& message) {
  const auto known = notes_.peers.find(message.from);
  if (message.sender.cluster != cluster_ || has_other_founding(message.sender)) return false;
  if (known == notes_.peers.end() || message.sender.added <= known->second.added) return false;
  if (named(message.from) != Incarnation()) return false;
  notes_.peers.erase(known);
  return true;
}

bool Peers::forget_replaced(const Configuration& configuration) {
  return std::erase_if(notes_.peers, [&](const auto& known) {
           const Member* member = configuration.find(known.first);
           return member != nullptr && member->added > known.second.added;
         }) > 0;
}

void Peers::remember(const PeerMessage& message, const Configuration& configuration) {
  if (notes_.peers.size() >= max_peers) {
    std::erase_if(notes_.peers, [&](const auto& known) { return configuration.find(known.first) == nullptr; });
  }
  const Member* member = configuration.find(message.from);
  const Index added = std::max(message.sender.added, member == nullptr ? Index() : member->added);
  notes_.peers.insert_or_assign(message.from, Notes::Peer{message.sender.incarnation, message.sender.run, added});
}

}  // namespace keel
