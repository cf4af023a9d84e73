// What members tell each other so that a new release of the user's program cannot change the past. From format level 4
// on. A report is the payload of an entry of the kind `check`, or the bytes of a DataPart with `result_report_tag`:
// programs visit PeerMessage::body, so that variant cannot grow.
//
//   kind (1 byte), index (8), the digest's method (4) and value (8), and a hash (4) for each entry up to the index
//
// In the entries `results` and `comparison`, the digest's value is the leader's NodeOptions::release. The method of the
// entry `results` has an EraMark in its two lowest bits, and EraName::base in the others.
// If the kind has the bit 0x80, the hashes follow a count (4) of replies, each as tag (8), position (16), size (4), bytes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "keel/wire/peer_message.hpp"

namespace keel {

inline constexpr std::uint64_t result_report_tag = 0x31534552'4c45454bULL;  // "KEELRES1"

struct ResultReport {
  static constexpr std::size_t head_bytes = 1 + 8 + 4 + 8;
  static constexpr std::size_t hash_bytes = sizeof(std::uint32_t);
  static constexpr std::size_t max_hashes = 1u << 17;

  enum class Kind : std::uint8_t {
    results = 1,          // entry or message: the leader's hashes up to `index`, apart from those of earlier entries
    comparison,           // entry: the leader digests its state here, and so do the members that have asked
    digest,               // entry or message: the leader's digest for the comparison at `index`
    ask_results,          // message to the leader
    ask_comparison,       // message to the leader, for a comparison after `index`; with method 1, a name is enough
    records_nothing,      // message: the answer of a leader whose state machine records no results
    age = 8,              // message: a follower's MemberRelease, or the leader's answer; see ReleaseReports
    ask_digest,           // message to a leader that hands over at `index`, and is to wait for `digest` microseconds
    vouches_for_nothing,  // message from such a leader which has nothing to compare with
    compares_later,       // message: the answer of a leader that must rest, save or digest first
  };
  // The leader's reply to a command that the receiver has forwarded.
  struct Reply {
    std::uint64_t tag;
    LogPosition position;
    std::string bytes;

    bool operator==(const Reply&) const = default;
  };

  Kind kind = Kind::results;
  Index index = {};
  std::uint32_t method = MachineReport::no_digest;
  std::uint64_t digest = 0;
  std::vector<std::uint32_t> hashes = {};  // the last is that of `index`; 0: the entry has no result
  std::vector<Reply> replies = {};         // only in messages

  // 0 if the report has no result of this entry.
  [[nodiscard]] std::uint32_t hash_at(Index entry) const {
    return entry <= index && index - entry < hashes.size() ? hashes[hashes.size() - 1 - (index - entry)] : 0;
  }
  bool operator==(const ResultReport&) const = default;
};

// What an entry says about the era. These values are in the log.
enum class EraMark : std::uint8_t {
  running,  // the earlier commands belong to this era too
  begins,
  forced,  // the era begins from a provisional state
};

struct EraName {
  std::uint64_t release = 0;
  EraMark mark = EraMark::running;
  // For an era that begins: `base_of` its leader's newest snapshot. From there, the release has reached the era's state.
  std::uint32_t base = 0;

  [[nodiscard]] static std::uint32_t base_of(Index snapshot) {
    return static_cast<std::uint32_t>(snapshot.value() % (1u << 30));
  }
};
[[nodiscard]] ResultReport report_of(const EraName& name);
// Empty unless the entry names an era. Takes any entry.
[[nodiscard]] std::optional<EraName> era_name_in(const Entry& entry);

[[nodiscard]] Payload encode(const ResultReport& report);
[[nodiscard]] inline DataPart message_of(const ResultReport& report) {
  return {.tag = result_report_tag, .bytes = encode(report)};
}
// Takes any bytes.
[[nodiscard]] std::optional<ResultReport> decode_result_report(ByteView bytes);

}  // namespace keel
