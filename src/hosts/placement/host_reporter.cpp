#include "hosts/placement/host_reporter.hpp"

#include <algorithm>
#include <functional>
#include <utility>

#include "runtime/net/address.hpp"

namespace keel::multi {
namespace {

constexpr Duration time_between_pages = std::chrono::seconds(1);
constexpr Duration longest_time_between_pages = std::chrono::seconds(15);
constexpr int pause_per_measurement = 30;  // so that measuring takes 3% of a thread at most
// For reports without sizes. The disk is reported also while the thread that measures hangs.
constexpr Duration time_between_disk_reports = std::chrono::seconds(2);
constexpr Duration time_between_address_reports = std::chrono::seconds(10);

bool is_only_local(const net::Address& address) { return address.is_loopback() || address.host == "localhost"; }

std::uint64_t negligible_bytes_with(const HostOptions& options) {
  const std::uint64_t usual = ReplicaSizes::usual_negligible_bytes;
  return options.ranges && options.ranges->split_bytes != 0 ? std::min(usual, options.ranges->split_bytes / 4) : usual;
}

// Temporary files, of a compaction or of another program, must not move replicas back and forth.
std::uint64_t steadied(std::uint64_t before, std::uint64_t usable) {
  if (before == 0) return usable;
  const std::uint64_t near = std::clamp(before, usable / 2, usable + (usable / 2));
  const bool is_close = std::max(near, usable) - std::min(near, usable) < usable / 64;
  return is_close ? near : near - (near / 32) + (usable / 32);
}

}  // namespace

// A certificate names the host of the member's address, and perhaps not the address on which the port listens.
std::vector<std::string> client_addresses_of(std::string_view listen, std::string_view bound, std::string_view member,
                                             bool has_tls) {
  auto given = net::Address::parse(listen);
  auto known = net::Address::parse(member);
  const auto port = net::Address::parse(bound);
  if (!given || !known || !port) return {};
  given->port = known->port = port->port;
  if (port->host == "0.0.0.0" || port->host == "::") return {known->text()};
  if (port->is_loopback() && !is_only_local(*known)) return {};  // a client elsewhere would dial its own machine
  if (has_tls && given != known) return {known->text(), given->text()};
  return {given->text()};
}

HostReporter::HostReporter(const Needs& needs) : needs_(needs), sizes_(negligible_bytes_with(needs.options)) {
  needs_.sender.when_reported(std::bind_front(&HostReporter::take, this));
}

void HostReporter::set_client_port(std::string bound, bool has_tls) {
  bound_ = std::move(bound);
  has_tls_ = has_tls;
}

void HostReporter::set_names(std::vector<NameReport::Name> lagging, std::map<GroupId, Index> first_held) {
  names_ = {.is_known = lagging.size() <= NameReport::max_lagging, .lagging = std::move(lagging)};
  if (!names_.is_known) names_.lagging.resize(NameReport::max_lagging);
  first_held_ = std::move(first_held);
}

const HostReport* HostReporter::report_of(NodeId host) const {
  const auto found = reports_.find(host);
  return found == reports_.end() ? nullptr : &found->second;
}

std::uint64_t HostReporter::own_bytes() const {
  std::uint64_t bytes = 0;
  for (const auto& [id, listing] : needs_.catalogue.state().groups) {
    if (listing.holders.contains(needs_.links.self())) bytes += sizes_.on(listing, needs_.links.self());
  }
  return bytes;
}

void HostReporter::take(NodeId host, HostReport report) {
  const std::vector<HostReport::Size> sizes = std::exchange(report.sizes, {});
  const auto held = report.names ? std::exchange(report.names->first_held, {}) : std::vector<Index>(sizes.size());
  for (std::size_t place = 0; place < sizes.size(); ++place) {
    const Listing* const listing = needs_.catalogue.find(sizes[place].group);
    if (listing != nullptr) sizes_.set(*listing, host, sizes[place].bytes);
    if (listing != nullptr && place < held.size()) sizes_.set_first_held(*listing, host, held[place]);
  }
  reports_.insert_or_assign(host, std::move(report));
}

void HostReporter::send(std::vector<HostReport::Size> sizes) {
  const NodeId self = needs_.links.self();
  const Configuration& hosts = *needs_.catalogue_raft.configurations().current();
  HostReport report{.disk = disk_, .sizes = std::move(sizes)};
  if (const Member* const member = hosts.find(self))
    report.client_addresses = client_addresses_of(needs_.options.clients.listen, bound_, member->address, has_tls_);
  if (needs_.ranges != nullptr) report.names = names_;
  for (std::size_t place = 0; report.names && first_held_ && place < report.sizes.size(); ++place) {
    const auto held = first_held_->find(report.sizes[place].group);
    report.names->first_held.push_back(held == first_held_->end() ? Index() : held->second);
  }
  needs_.sender.report(report);
  std::erase_if(reports_, [&](const auto& each) { return hosts.find(each.first) == nullptr; });
  take(self, std::move(report));
  next_report_ = needs_.executor.now() + (reports_sizes() ? time_between_disk_reports : time_between_address_reports);
}

// Snapshots that are on their way make the log larger for a moment, which must not count as a fuller disk.
void HostReporter::look_at_disk() {
  SpaceLedger& ledger = needs_.log.ledger();
  ledger.note_other_files();
  const std::uint64_t log_bytes = needs_.log.stats().bytes;
  const std::uint64_t room = ledger.room_for(SpaceUse::vote);
  const std::uint64_t free = room == 0 ? 0 : room + ledger.floor(SpaceUse::vote);
  disk_.files = needs_.ranges == nullptr ? 0 : needs_.ranges->table()->database().sizes().files;
  disk_.usable = std::max<std::uint64_t>(disk_.files + log_bytes + free, 1);
  disk_.steady_usable = steadied(disk_.steady_usable, disk_.usable);
  disk_.overhead = ledger.floor(SpaceUse::command) + std::min(log_bytes, needs_.options.log_bytes);
  disk_.room = ledger.room_for(SpaceUse::command);
}

// A replica that is still arriving would be reported as empty.
bool HostReporter::has_whole_replica(GroupId group) const {
  const Listing* const listing = needs_.catalogue.find(group);
  const NodeId self = needs_.links.self();
  if (listing == nullptr || listing->is_unborn || !listing->holders.contains(self)) return false;
  return listing->changed_at == Index() ||
         (listing->holders.at(self) != listing->changed_at && listing->moved_to != self);
}

std::vector<GroupId> HostReporter::next_page() {
  if (page_end_ == GroupId()) {
    sizes_.forget_removed(needs_.catalogue.state());
    std::erase_if(measured_, [this](const auto& each) { return needs_.reconciler.find(each.first) == nullptr; });
  }
  std::vector<GroupId> page;
  const HostedGroup* each = needs_.reconciler.next_after(page_end_);
  for (; each != nullptr && page.size() < HostReport::max_sizes; each = needs_.reconciler.next_after(page_end_)) {
    page_end_ = each->id();
    if (has_whole_replica(page_end_)) page.push_back(page_end_);
  }
  if (each == nullptr) page_end_ = {};
  return page;
}

void HostReporter::measure() {
  const Instant began = needs_.executor.now();
  const std::shared_ptr<RangeTable> table = needs_.ranges == nullptr ? nullptr : needs_.ranges->table();
  const Stamp stamp(table == nullptr ? 0 : table->writes(), disk_.files);
  std::vector<HostReport::Size> known;
  std::vector<GroupId> changed;
  for (const GroupId group : next_page()) {
    if (table == nullptr || !needs_.catalogue.find(group)->range) {
      const std::vector<SnapshotInfo>& snapshots = needs_.log.groups().at(group).snapshots();
      known.push_back({group, snapshots.empty() ? 0 : snapshots.back().bytes});
    } else if (const auto last = measured_.find(group); last != measured_.end() && last->second.first == stamp) {
      known.push_back({group, last->second.second});
    } else {
      changed.push_back(group);
    }
  }
  next_measurement_ = table == nullptr ? began + time_between_pages : Instant::max();
  if (table == nullptr) return send(std::move(known));
  auto work = [table, changed = std::move(changed)]() -> Result<Measured> {
    Measured measured{{}, table->database().backlog()};
    for (const GroupId group : changed) {
      const std::optional<RangeDatabase::Span> keys = table->keys_of(group);
      measured.sizes.push_back({group, keys ? table->database().bytes_in(*keys, RangeDatabase::Measure::space) : 0});
    }
    return measured;
  };
  needs_.ranges->run_beside_scans<Measured>(
      std::move(work), [this, began, stamp, known = std::move(known)](const Result<Measured>& measured) mutable {
        const Instant now = needs_.executor.now();
        next_measurement_ =
            began + std::clamp(pause_per_measurement * (now - began), time_between_pages, longest_time_between_pages);
        backlog_ = measured->backlog;
        for (const HostReport::Size& each : measured->sizes)
          measured_[each.group] = {stamp, known.emplace_back(each).bytes};
        send(std::move(known));
      });
}

void HostReporter::tick() {
  const Instant now = needs_.executor.now();
  if (reports_sizes() && now >= next_look_) {
    next_look_ = now + time_between_pages;
    look_at_disk();
  }
  if (reports_sizes() && now >= next_measurement_) measure();
  std::uint64_t runs = 0;
  for (const auto& [id, peer] : needs_.links.peers())
    runs += peer.is_up ? peer.last.run : 0;
  if (std::exchange(told_runs_, runs) != runs || now >= next_report_) send({});
}

}  // namespace keel::multi
