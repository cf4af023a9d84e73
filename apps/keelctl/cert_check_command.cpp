// keelctl cert check: whether nodes and clients would accept the files in a directory of certificates.
#include <algorithm>
#include <system_error>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/option_names.hpp"
#include "core/base/json.hpp"
#include "core/base/units.hpp"
#include "keelctl/cert_directory.hpp"
#include "keelctl/cert_values.hpp"
#include "keelctl/commands.hpp"
#include "keelctl/output.hpp"
#include "runtime/tls/blocking.hpp"
#include "runtime/tls/directory.hpp"
#include "runtime/tls/file_text.hpp"

namespace keelctl {
namespace {

namespace fs = std::filesystem;
using keel::Result;
using keel::net::Certificate;
using keel::tls::Identity;

struct CheckFlags {
  CertPlace place;
  bool json = false;
};

// One certificate, or a file that cannot be used.
struct Finding {
  std::string file;
  std::optional<Certificate> certificate = {};
  bool is_authority = false;
  Identity identity = {};
  std::vector<std::string> problems = {};
  std::string note = {};  // worth knowing, but no problem

  void add(const Result<void>& checked) {
    if (!checked) problems.push_back(keel::apps::with_keelctl_flags(checked.error().message));
  }
  [[nodiscard]] std::string whom() const {
    if (!certificate) return "-";
    if (is_authority) return "authority";
    return identity.text() + (identity.user.empty() ? "" : fmt::format(" ({})", to_string(identity.role)));
  }
};

Result<void> objection(std::string why) { return keel::fail(keel::ErrorCode::invalid, std::move(why)); }

Result<void> check_time(const Certificate& certificate, keel::WallTime now) {
  if (certificate.expires <= now) return objection("it has expired: replace it");
  if (certificate.valid_from > now + keel::tls::clock_tolerance) return objection("it is not yet valid");
  return keel::tls::expires_soon(certificate, now) ? objection("it expires soon: replace it") : Result<void>();
}

// A node's certificate must already be valid, because its clients may lack Keel's tolerance for clock skew.
Result<void> check_time(const keel::tls::Context& context, bool is_node, keel::WallTime now) {
  const keel::WallTime from = context.verification().valid_from;
  if (!is_node || from <= now) return check_time(*context.own(), now);
  return objection("it is not yet valid: a running node keeps its old one until " + keel::tls::time_text(from));
}

// The key file may be readable by its group, because that is how a service often gets its key.
Result<void> check_secrecy(const fs::path& key) {
  std::error_code absent;
  const fs::perms rights = fs::status(key, absent).permissions();
  const fs::perms too_many = fs::perms::others_read | fs::perms::others_write | fs::perms::group_write;
  if (absent || (rights & too_many) == fs::perms::none) return {};
  return objection(fmt::format("other users can read or change its key: run chmod 600 {}", key.string()));
}

class DirectoryCheck {
 public:
  explicit DirectoryCheck(const CertPlace& place) : place_(place), cluster_(place.cluster) {}

  std::vector<Finding> run(const std::vector<fs::path>& files) {
    check_authorities();
    auto identities = identities_in(place_.directory);
    if (identities) identities_ = std::move(*identities);
    if (!identities) findings_.push_back({.file = "identities", .problems = {identities.error().message}});
    for (const fs::path& file : files)
      check_holder(file);
    return std::move(findings_);
  }

 private:
  void check_authorities() {
    const auto all = certificates_in(place_.bundle_path());
    if (!all) return findings_.push_back({.file = "ca.crt", .problems = {all.error().message}});
    for (const Certificate& each : *all) {
      findings_.push_back(
          {.file = "ca.crt", .certificate = each, .is_authority = true, .identity = {.cluster = cluster_of(each)}});
      const bool is_renewed = std::ranges::any_of(*all, [&](const Certificate& other) {
        return other.key == each.key && other.subject == each.subject && other.expires > each.expires &&
               other.valid_from <= now_;
      });
      if (is_renewed) findings_.back().note = "this file also has its renewal";
      if (!is_renewed) findings_.back().add(check_time(each, now_));
    }
    const auto has_same_cluster = [&](const Certificate& each) { return cluster_of(each) == cluster_of(all->front()); };
    if (cluster_.empty() && std::ranges::all_of(*all, has_same_cluster)) cluster_ = cluster_of(all->front());
    if (is_present(place_.key_path()) || !place_.key_file.empty()) check_signer();
    check_unused_blocks();
  }

  void check_unused_blocks() {
    const auto blocks = keel::tls::pem_blocks(read_pem(place_.bundle_path()).value_or(""));
    for (const auto& block : blocks.value_or(std::vector<keel::tls::PemBlock>())) {
      if (block.is_certificate()) continue;
      findings_.front().add(
          objection(fmt::format("line {}: a block of type {} is not used, and every client gets this file: remove it",
                                block.line, block.label)));
    }
  }

  [[nodiscard]] Result<Certificate> signer() const {
    const auto key = read_pem(place_.key_path());
    if (!key) return std::unexpected(key.error());
    const auto own = keel::tls::certificate_for_key({read_pem(place_.bundle_path()).value_or(""), *key});
    if (!own) return std::unexpected(own.error());
    return keel::tls::read_certificates(*own).value().front();
  }

  void check_signer() {
    const auto own = signer();
    if (!own) return findings_.push_back({.file = place_.key_path().filename(), .problems = {own.error().message}});
    for (Finding& each : findings_) {
      if (each.certificate->key != own->key || each.certificate->expires != own->expires) continue;
      each.note = "it signs; its key must stay off the nodes";
      each.add(check_secrecy(place_.key_path()));
    }
  }

  void check_holder(const fs::path& file) {
    Finding& finding = findings_.emplace_back(Finding{.file = file.filename()});
    const auto chain = certificates_in(file);
    if (!chain) return finding.problems.push_back(chain.error().message);
    finding.certificate = chain->front();
    finding.identity = identities_.of(chain->front());
    const auto holder = holder_of(file.stem(), finding.identity);
    if (!holder) {
      finding.note = "Keel does not read a file with this name";
      return;
    }
    const auto loaded = load(*holder, file);
    finding.add(loaded ? check_time(**loaded, holder->node != keel::nobody, now_) : std::unexpected(loaded.error()));
    finding.add(check_secrecy(fs::path(file).replace_extension(".key")));
    if (finding.identity.is_nobody()) finding.note = "the nodes must map it in their file 'identities'";
    if (finding.identity.node != keel::nobody && hosts_of(chain->front()).empty())
      finding.note = "it names no host, so only nodes can connect to it";
  }

  // The node or user that would load the file with this stem; none if Keel reads no such file.
  [[nodiscard]] std::optional<keel::tls::Holder> holder_of(const std::string& stem, const Identity& identity) const {
    keel::tls::Holder holder{.directory = place_.directory, .cluster = cluster_};
    const auto id = stem.starts_with("node-") ? keel::units::parse_number(stem.substr(5)).value_or(0) : 0;
    if (id != 0 && stem == fmt::format("node-{}", id)) {
      holder.node = keel::NodeId(id);
    } else if (stem.starts_with("user-") && stem != "user-") {
      holder.user = stem.substr(5);
    } else if (stem == "node") {
      holder.node = identity.node == keel::nobody ? keel::NodeId(1) : identity.node;
    } else if (stem == "user" || stem == "tls") {
      holder.node = stem == "tls" ? identity.node : keel::nobody;
      holder.user = identity.user;
    } else {
      return std::nullopt;
    }
    return holder;
  }

  [[nodiscard]] Result<std::shared_ptr<const keel::tls::Context>> load(const keel::tls::Holder& holder,
                                                                       const fs::path& file) const {
    auto loaded = keel::tls::load(holder, now_);
    if (loaded && !(*loaded)->flaws().empty()) return keel::fail(keel::ErrorCode::invalid, (*loaded)->flaws().front());
    if (!loaded || (*loaded)->files().certificate.path == file) return loaded;
    return keel::fail(keel::ErrorCode::invalid,
                      fmt::format("{} is used instead: remove one of the two", (*loaded)->files().certificate.path));
  }

  const CertPlace& place_;
  const keel::WallTime now_ = keel::tls::system_time();
  std::string cluster_;  // empty: any
  keel::tls::IdentityMap identities_;
  std::vector<Finding> findings_;
};

std::string json_of(const Finding& finding) {
  keel::JsonObject json;
  json.add("file", finding.file).add("ok", finding.problems.empty()).add("problems", finding.problems);
  if (!finding.note.empty()) json.add("note", finding.note);
  if (!finding.certificate) return json.text();
  const Identity& identity = finding.identity;
  json.add("authority", finding.is_authority).add("subject", finding.certificate->subject);
  json.add("issuer", finding.certificate->issuer);
  if (!identity.cluster.empty()) json.add("cluster", identity.cluster);
  if (identity.node != keel::nobody) json.add("node", identity.node.value());
  if (!identity.user.empty()) json.add("user", identity.user).add("role", to_string(identity.role));
  json.add("hosts", hosts_of(*finding.certificate));
  return json.add("expires_ms", finding.certificate->expires.time_since_epoch().count()).text();
}

void print_finding(const Finding& finding) {
  const std::string& cluster = finding.identity.cluster;
  say_line(fmt::format("{}: {}", finding.file, finding.problems.empty() ? "ok" : "PROBLEM"));
  if (const auto& certificate = finding.certificate) {
    say_line(fmt::format(
        "  {}{}, valid until {}", finding.whom(),
        cluster.empty() ? fmt::format(", as '{}'", certificate->subject) : fmt::format(" of cluster \"{}\"", cluster),
        keel::tls::time_text(certificate->expires)));
    say_line(finding.is_authority ? "  name: " + certificate->subject : "  signed by: " + certificate->issuer);
    if (const auto hosts = hosts_of(*certificate); !hosts.empty())
      say_line(fmt::format("  hosts: {}", fmt::join(hosts, ", ")));
  }
  if (!finding.note.empty()) say_line("  note: " + finding.note);
  for (const std::string& problem : finding.problems)
    say_line("  problem: " + problem);
}

int check_certificates(const CheckFlags& flags) {
  if (const auto available = keel::tls::check_available(); !available) return print_error(available.error());
  const auto files = certificate_files_in(flags.place.directory);
  if (!files) return print_error(files.error());
  const auto findings = DirectoryCheck(flags.place).run(*files);
  for (const Finding& finding : findings)
    flags.json ? say_line(json_of(finding)) : print_finding(finding);
  return std::ranges::all_of(findings, [](const Finding& each) { return each.problems.empty(); }) ? 0 : found_problem;
}

}  // namespace

void add_cert_check_command(CLI::App& cert, Chosen& chosen) {
  const auto flags = std::make_shared<CheckFlags>();
  CLI::App* const command = cert.add_subcommand("check", "List the certificates in a directory, and name problems");
  command->add_option("DIR", flags->place.directory, "The directory of certificates")->required()->option_text(" ");
  command->add_option("--ca-key", flags->place.key_file, "The authority's key; default: ca.key in DIR, if it is there")
      ->option_text("FILE");
  command->add_option("--name", flags->place.cluster, "The cluster that they must name; default: the authority's")
      ->option_text("NAME");
  command->add_flag("--json", flags->json, "Print JSON, one object per line");
  command->footer(
      "Exit status 1 for a problem, also for a certificate that expires soon.\n"
      "Only the cluster knows revocations: see keelctl tls status.");
  command->callback([flags, &chosen] { chosen = [flags] { return check_certificates(*flags); }; });
}

}  // namespace keelctl
