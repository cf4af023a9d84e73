// The heads of a shared log, and the records of a host of groups, from any bytes. What decodes is applied, and must encode as it was.
#include <cstdlib>

#include "hosts/catalogue/catalogue.hpp"
#include "hosts/links/host_report.hpp"
#include "hosts/links/removal_note.hpp"
#include "hosts/log/stored_group.hpp"
#include "replay/accepted.hpp"

namespace {

using namespace keel;

template <class Record>
void check_record(ByteView bytes) {
  const auto record = multi::decode_record<Record>(bytes);
  if (record && multi::decode_record<Record>(multi::bytes_in(multi::encode_record(*record))) != *record) std::abort();
  if (record) fuzz::was_accepted = true;
}

void replay_head(ByteView bytes) {
  const auto head = shared::decode_head(bytes);
  if (!head) return;
  shared::StoredGroup group;
  for (const shared::Change& change : head->changes)
    group.apply(change, head->first, 0);
  group.drop_unfinished();
  (void)group.recovered();
  std::vector<std::byte> summary;
  encode(group.summary(GroupId(1)), summary);
  if (!shared::decode_head(encode(*head, summary).bytes())) std::abort();
}

// With the highest bit of `first`, one of a few ranges.
std::optional<KeyRange> small_range(std::byte first, std::byte second) {
  if (first < std::byte{0x80}) return std::nullopt;
  const auto bound = [](std::byte each) { return std::string((std::to_integer<unsigned>(each) >> 4) % 8, 'k'); };
  return KeyRange{bound(first), bound(second)};
}

// The index names the one range that has a key. The child of an open split does not have its keys yet.
void check_index(const multi::Catalogue& catalogue) {
  for (std::string key; key.size() < 8; key += 'k') {
    std::vector<const multi::Listing*> owners;
    for (const auto& [id, each] : catalogue.state().groups) {
      if (each.range && each.range->contains(key) && (!each.is_unborn || each.origin.parent == GroupId()))
        owners.push_back(&each);
    }
    if (owners != catalogue.ranges().from(key, 1)) std::abort();
  }
}

// Each eight bytes are a request, with small numbers so that they meet.
void run_catalogue(ByteView bytes) {
  multi::Catalogue catalogue;
  for (Index index(1); bytes.size() >= 8; bytes = bytes.subspan(8), ++index) {
    const auto small = [&](std::size_t at, unsigned below) { return std::to_integer<unsigned>(bytes[at]) % below; };
    const std::string request =
        multi::encode_record(multi::Request{.kind = static_cast<multi::Request::Kind>(small(0, 17)),
                                            .group = GroupId(small(1, 5)),
                                            .parent = GroupId(small(2, 5)),
                                            .from = NodeId(small(3, 5)),
                                            .to = NodeId(small(4, 5)),
                                            .voters = {NodeId(small(5, 3)), NodeId(3)},
                                            .version = Index(small(6, 32)),
                                            .number = small(7, 5),
                                            .birth = {{Term(), Index(small(7, 2))}},
                                            .is_planned = small(7, 7) == 0,
                                            .range = small_range(bytes[1], bytes[2])});
    (void)catalogue.execute({index, Term(1), EntryKind::command, multi::bytes_in(request), {}, nullptr});
  }
  multi::Catalogue loaded;
  if (!loaded.load(catalogue.save().value_or("")) || loaded.state() != catalogue.state() ||
      loaded.changing() != catalogue.changing())
    std::abort();
  check_index(catalogue);
  check_index(loaded);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const ByteView bytes = std::as_bytes(std::span(data, size));
  check_record<multi::Origin>(bytes);
  check_record<multi::Label>(bytes);
  check_record<multi::Request>(bytes);
  check_record<multi::Listings>(bytes);
  check_record<multi::HostHeartbeat>(bytes);
  check_record<multi::Program>(bytes);
  check_record<PlacementOptions>(bytes);
  const auto report = multi::decode_host_report(bytes);
  if (report && multi::decode_host_report(multi::encode_host_report(*report)) != *report) std::abort();
  const auto note = multi::decode_removal_note(bytes);
  if (note && multi::decode_removal_note(multi::encode_removal_note(*note)) != *note) std::abort();
  if (note) fuzz::was_accepted = true;
  replay_head(bytes);
  run_catalogue(bytes);
  return 0;
}
