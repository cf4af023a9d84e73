// What hosts tell each other beside their heartbeats. It is soft state: nothing stores it, and each host repeats its
// report. So a report needs neither a format level nor the catalogue's majority, and a removed host leaves nothing
// behind.
//
// A report is the byte 0x80, and then its members in order, encoded like those of the records in records.hpp.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "keel/base/error.hpp"
#include "keel/base/ids.hpp"
#include "keel/base/payload.hpp"

namespace keel::multi {

// A host's disk, in bytes. The size of the file system is left out on purpose. What other programs or other hosts store
// there only makes the disk smaller for this host.
struct DiskReport {
  std::uint64_t usable = 0;         // what the host's files take, and what is free. 0: not reported
  std::uint64_t steady_usable = 0;  // the same, averaged over about half a minute
  std::uint64_t overhead = 0;       // the reserve, and the log
  std::uint64_t files = 0;          // of the database, with erased keys whose space is not free yet
  std::uint64_t room = 0;           // until the host refuses commands

  bool operator==(const DiskReport&) const = default;
};

// What the names of consumers need of a host's ranges: see NameKeeper.
struct NameReport {
  static constexpr std::size_t max_lagging = 512;

  struct Name {
    GroupId group;
    std::string name = {};
    Index first = {};  // the first entry that it needs

    bool operator==(const Name&) const = default;
  };

  bool is_known = false;  // the host has looked at all its replicas, and `lagging` is complete
  std::vector<Name> lagging = {};
  // For each of HostReport::sizes, the first entry that a name needs and the replica has; 0: none. Empty if that is not known.
  std::vector<Index> first_held = {};

  bool operator==(const NameReport&) const = default;
};

struct HostReport {
  static constexpr std::size_t max_sizes = 256;
  static constexpr std::size_t max_addresses = 2;

  struct Size {
    GroupId group;
    std::uint64_t bytes = 0;

    bool operator==(const Size&) const = default;
  };

  std::vector<std::string> client_addresses = {};  // at which clients may reach the host
  DiskReport disk = {};
  std::vector<Size> sizes = {};          // of some of the host's replicas; the next report continues after them
  std::optional<NameReport> names = {};  // from a host of 0.6 that has ranges; left out otherwise

  bool operator==(const HostReport&) const = default;
};

[[nodiscard]] std::vector<std::byte> encode_host_report(const HostReport& report);
// Ignores the fields that a later release has added at the end. Error: `corrupt`.
[[nodiscard]] Result<HostReport> decode_host_report(ByteView bytes);

}  // namespace keel::multi
