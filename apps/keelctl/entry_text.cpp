#include "keelctl/entry_text.hpp"

#include <span>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "core/base/json.hpp"
#include "core/raft/holds.hpp"
#include "keel/raft/configuration.hpp"
#include "keel/wire/envelope.hpp"
#include "keelctl/output.hpp"
#include "keelkv/config/settings.hpp"
#include "keelkv/resp/command_bytes.hpp"

namespace keelctl {
namespace {

using keel::Entry;
using keel::EntryKind;
using keelkv::DecodedEntry;

std::string kind_of(const Entry& entry) {
  switch (entry.kind) {
    case EntryKind::genesis: return "genesis";
    case EntryKind::term_start: return "term-start";
    case EntryKind::configuration: return "configuration";
    case EntryKind::command: return "command";
    case EntryKind::session: return "session";
    case EntryKind::check: return "check";
    case EntryKind::timer: return "timer";
    case EntryKind::hold: return "hold";
    case EntryKind::split: return "split";
    case EntryKind::application: break;
  }
  return fmt::format("kind-{}", static_cast<unsigned>(entry.kind));
}

std::string_view bytes_of(const keel::Payload& payload) {
  return {reinterpret_cast<const char*>(payload.bytes().data()), payload.size()};
}

// Decodes the entry if it is a keelkv command, and returns false otherwise. Other programs' commands are unlikely to
// match keelkv's format by chance.
bool is_of_keelkv(const Entry& entry, DecodedEntry& decoded) {
  return entry.kind == EntryKind::command && decoded.decode(entry.payload.bytes()).has_value();
}

std::string words_of(const DecodedEntry& decoded) {
  if (decoded.kind() == DecodedEntry::Kind::time) return "(advances the log's time)";
  std::string text;
  for (std::size_t i = 0; i < decoded.size(); ++i) {
    if (i > 0) text += "; ";
    for (const std::string_view word : decoded.command(i)) {
      if (!text.empty() && text.back() != ' ') text += ' ';
      text += printable(word);
    }
  }
  if (decoded.kind() == DecodedEntry::Kind::transaction) text = fmt::format("MULTI; {}; EXEC", text);
  return decoded.database() == 0 ? text : fmt::format("SELECT {}; {}", decoded.database(), text);
}

std::string payload_text(const Entry& entry) {
  if (entry.kind == EntryKind::genesis) {
    const auto genesis = keel::decode_genesis(entry.payload.bytes());
    if (genesis) {
      return fmt::format("cluster {}, members {}", printable(genesis->cluster_name),
                         keelkv::list_of(genesis->configuration.members));
    }
  } else if (entry.kind == EntryKind::configuration) {
    const auto configuration = keel::decode_configuration(entry.payload.bytes());
    if (!configuration) return "(not shown: it cannot be read, and may have password hashes)";
    const std::string access = access_text(configuration->access);
    return "members " + keelkv::list_of(configuration->members) + (access.empty() ? "" : "; " + access);
  }
  if (DecodedEntry decoded; is_of_keelkv(entry, decoded)) return words_of(decoded);
  return entry.payload.empty() ? std::string() : printable(bytes_of(entry.payload));
}

std::string hex_of(std::string_view bytes) {
  std::string text;
  for (const char c : bytes)
    text += fmt::format("{:02x}", static_cast<unsigned char>(c));
  return text;
}

// The payload of a configuration entry is encoded again without the password hashes.
void add_configuration(keel::JsonObject& json, const Entry& entry) {
  auto configuration = keel::decode_configuration(entry.payload.bytes());
  if (!configuration) return;
  const std::string access = access_text(configuration->access);
  if (access.empty()) {
    json.add("payload", hex_of(bytes_of(entry.payload)));
    return;
  }
  for (keel::User& user : configuration->access.users)
    user.password_hashes.clear();
  json.add("payload", hex_of(bytes_of(keel::encode(*configuration)))).add("access", access);
}

keel::WallTime time_of(const Entry& entry) {
  return entry.kind == EntryKind::genesis ? keel::WallTime() : keel::wire::envelope_of(entry.payload).wall_time;
}

constexpr std::string_view columns = "{:>10}  {:>6}  {:<13}  {:>8}  {:<24}  {}";

}  // namespace

std::string printable(std::string_view bytes) {
  std::string text;
  bool is_plain = !bytes.empty();
  for (const char c : bytes) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte < 0x20 || byte >= 0x7f) {
      text += fmt::format("\\x{:02x}", byte);
    } else {
      if (c == '"' || c == '\\') text += '\\';
      text += c;
    }
    is_plain = is_plain && byte > 0x20 && byte < 0x7f && c != '"' && c != '\\' && c != ';';
  }
  return is_plain ? text : '"' + text + '"';
}

std::string access_text(const keel::AccessList& access) {
  std::vector<std::string> users;
  users.reserve(access.users.size());
  for (const keel::User& user : access.users) {
    users.push_back(fmt::format("{} ({}{}{}{})", printable(user.name), to_string(user.role),
                                user.is_enabled ? "" : ", disabled", user.password_hashes.empty() ? "" : ", password",
                                user.rules.empty() ? "" : ", " + printable(user.rules)));
  }
  std::vector<std::string> revoked;
  revoked.reserve(access.revoked.size());
  for (const keel::Revocation& each : access.revoked) {
    if (keel::is_hold(each)) continue;
    revoked.push_back(fmt::format(
        "{} until {}", each.user.empty() ? fmt::format("node {}", each.node.value()) : "user " + printable(each.user),
        time_text(each.issued_until)));
  }
  std::vector<std::string> parts;
  if (access.requires_tls) parts.emplace_back("requires TLS");
  if (!users.empty()) parts.push_back(fmt::format("users {}", fmt::join(users, ", ")));
  if (!revoked.empty()) parts.push_back(fmt::format("revoked {}", fmt::join(revoked, ", ")));
  for (const keel::NodeId id : access.held_ids())
    parts.push_back(fmt::format("node {} held out", id.value()));
  return fmt::format("{}", fmt::join(parts, "; "));
}

std::string entry_titles() {
  return fmt::format(fmt::runtime(columns), "index", "term", "kind", "bytes", "time", "payload");
}

std::string entry_text(const Entry& entry, std::size_t width) {
  std::string payload = payload_text(entry);
  if (payload.size() > width) payload = payload.substr(0, width) + "...";
  std::string line = fmt::format(fmt::runtime(columns), entry.index.value(), entry.term.value(), kind_of(entry),
                                 entry.payload.size(), time_text(time_of(entry)), payload);
  line.erase(line.find_last_not_of(' ') + 1);
  return line;
}

std::string entry_json(const Entry& entry) {
  keel::JsonObject json;
  json.add("index", entry.index.value()).add("term", entry.term.value()).add("kind", kind_of(entry));
  json.add("bytes", entry.payload.size()).add("time_ms", time_of(entry).time_since_epoch().count());
  if (entry.kind == EntryKind::configuration) {
    add_configuration(json, entry);
    return json.text();
  }
  DecodedEntry decoded;
  if (!is_of_keelkv(entry, decoded)) return json.add("payload", hex_of(bytes_of(entry.payload))).text();
  std::vector<std::span<const std::string_view>> commands;
  commands.reserve(decoded.size());
  for (std::size_t i = 0; i < decoded.size(); ++i)
    commands.push_back(decoded.command(i));
  if (decoded.database() != 0) json.add("database", decoded.database());
  return json.add("commands", commands).text();
}

}  // namespace keelctl
