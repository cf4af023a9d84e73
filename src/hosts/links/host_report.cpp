#include "hosts/links/host_report.hpp"

#include <tuple>

#include "core/raft/bytes.hpp"
#include "core/wire/fields.hpp"

namespace keel::multi {
namespace {

// No record begins with this byte, so a host that has just gone back to 0.4 does not take a report for a heartbeat.
constexpr std::uint8_t host_report_mark = 0x80;

struct HostReportFormat {
  using Length = std::uint32_t;

  static auto parts(wire::Of<DiskReport> auto& each) {
    return std::tie(each.usable, each.steady_usable, each.overhead, each.files, each.room);
  }
  static auto parts(wire::Of<HostReport::Size> auto& each) { return std::tie(each.group, each.bytes); }
  static auto parts(wire::Of<HostReport> auto& each) { return std::tie(each.client_addresses, each.disk, each.sizes); }
  static auto parts(wire::Of<NameReport::Name> auto& each) { return std::tie(each.group, each.name, each.first); }
  static auto parts(wire::Of<NameReport> auto& each) { return std::tie(each.is_known, each.lagging, each.first_held); }

  static bool is_valid(const NameReport& each) { return each.lagging.size() <= NameReport::max_lagging; }
  static bool is_valid(const HostReport& each) {
    return each.client_addresses.size() <= HostReport::max_addresses && each.sizes.size() <= HostReport::max_sizes;
  }
};

}  // namespace

std::vector<std::byte> encode_host_report(const HostReport& report) {
  std::vector<std::byte> bytes;
  ByteWriter out(bytes);
  out.put(host_report_mark);
  wire::put_field<HostReportFormat>(out, report);
  if (report.names) wire::put_field<HostReportFormat>(out, *report.names);
  return bytes;
}

Result<HostReport> decode_host_report(ByteView bytes) {
  ByteReader in(bytes);
  in.require(in.take<std::uint8_t>() == host_report_mark);
  HostReport report;
  wire::take_field<HostReportFormat>(in, report);
  if (in.ok() && in.left() > 0) wire::take_field<HostReportFormat>(in, report.names.emplace());
  if (!in.ok()) return fail(ErrorCode::corrupt, "malformed report of a host");
  return report;
}

}  // namespace keel::multi
