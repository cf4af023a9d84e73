// Requests to an admin port with arbitrary fields. Whatever is served must satisfy the rules, checked here in another way.
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "core/wire/checksum.hpp"
#include "replay/accepted.hpp"
#include "server/admin/backup_offer.hpp"
#include "server/admin/command_body.hpp"
#include "server/admin/group_change.hpp"
#include "server/admin/group_copies.hpp"
#include "server/admin/hex.hpp"
#include "server/admin/request.hpp"
#include "server/group/invitation.hpp"
#include "server/offline/backup_manifest.hpp"
#include "server/start/standing.hpp"

namespace {

using keel::AdminRequest;

// Takes one line of the input.
std::string take_line(std::string_view& input) {
  const std::string line(input.substr(0, input.find('\n')));
  input.remove_prefix(std::min(line.size() + 1, input.size()));
  return line;
}

void check(bool holds) {
  if (!holds) std::abort();
}

// Only what is made of digits, letters a to f, dots and colons can be an address; "localhost" is the one name.
void check_host(std::string_view host) {
  const bool is_address = host.find_first_not_of("0123456789abcdefABCDEF.:[]%") == std::string_view::npos;
  const bool is_local = host.size() >= 9 && (host.size() == 9 || host[9] == ':') && (host[0] | 0x20) == 'l';
  const bool has_zone = host.find('%') != std::string_view::npos;
  check(is_address || is_local || has_zone);
}

void check_served(const AdminRequest& request, const keel::AdminPolicy& policy) {
  if (!policy.is_known) check_host(request.host);
  check(request.origin.empty() || request.origin.ends_with("://" + request.host));
  check(request.method != AdminRequest::Method::post || request.has_keel_header);
}

// Returns whether an inventory or a manifest was accepted.
bool check_copies(const AdminRequest& request) {
  (void)keel::parse_inventory_query(request.body);
  (void)keel::parse_restore_request(request.body);
  (void)keel::parse_restore_part(request);
  (void)keel::parse_recover_request(request.body);
  (void)keel::parse_copy_reply(request.body);
  const auto inventory = keel::parse_inventory(request.body);
  if (inventory) check(keel::parse_inventory(keel::to_json(*inventory)).has_value());
  // A fuzzer would never find the checksum.
  const std::string checksum = keel::hex_number(keel::wire::checksum_of(std::as_bytes(std::span(request.body))));
  const auto manifest = keel::parse_manifest(request.body + R"({"checksum":")" + checksum + "\"}\n");
  if (manifest) check(keel::parse_manifest(keel::manifest_text(*manifest)).has_value());
  return manifest || (inventory && !inventory->groups.empty());
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  std::string_view input(reinterpret_cast<const char*>(data), size);
  const std::string flags = take_line(input);
  const auto flag = [&](char name) { return flags.find(name) != std::string::npos; };
  AdminRequest request;
  request.method = flag('p') ? AdminRequest::Method::post : AdminRequest::Method::get;
  request.has_keel_header = flag('k');
  for (std::string* field : {&request.target, &request.host, &request.origin, &request.fetch_site,
                             &request.content_type, &request.authorization})
    *field = take_line(input);
  request.body = input;

  const keel::AdminPolicy policy{.is_known = flag('t')};
  if (const keel::HttpCredentials given = keel::http_credentials_in(request); given.user) {
    const auto again =
        keel::http_credentials_in({.authorization = keel::basic_authorization(*given.user, given.password)});
    check(again.user == given.user && again.password == given.password);
  }
  const auto refusal = keel::refusal_of(request, policy);
  if (!refusal) check_served(request, policy);
  if (refusal) check(refusal->status >= 400 && refusal->body.starts_with("{\"error\":"));
  (void)request.number("after");

  keel::CommandBody body(request.body, {"to", "at"});
  check(body.node("to") != keel::nobody || !body.has("to") || !body.status());
  (void)body.text("at");
  (void)body.flag("at");
  const auto change = keel::parse_group_change(request.path(), request.body);
  if (change) check(change->timeout <= std::chrono::hours(24));
  const auto offer = keel::parse_backup_offer(request.body);
  if (offer) check(offer->snapshot.base.genesis != nullptr && offer->snapshot.base.configuration != nullptr);
  const auto invitation = keel::Invitation::parse(request.body);
  if (invitation) {
    const auto again = keel::Invitation::parse(invitation->json());
    check(again && again->genesis == invitation->genesis && again->members.members == invitation->members.members &&
          again->members.access == keel::AccessList());
  }
  const auto standing = keel::Standing::parse(request.body);
  if (standing) {
    const auto again = keel::Standing::parse(standing->json());
    check(again && again->json() == standing->json());
  }
  keel::fuzz::was_accepted = check_copies(request) || offer || invitation || standing;
  return 0;
}
