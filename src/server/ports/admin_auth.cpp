#include "server/ports/admin_auth.hpp"

#include <fmt/format.h>

#include "core/base/json.hpp"
#include "core/base/text.hpp"
#include "server/ports/port_access.hpp"

namespace keel {
namespace {

constexpr Duration longest_confirmation = std::chrono::seconds(10);

AdminAnswer refuse_as_denied(unsigned status, std::string_view why) { return refuse(status, why, ErrorCode::denied); }

}  // namespace

// No password is hashed for a caller who is refused anyway. In a cluster without users, a password is meant for a
// proxy.
void AdminAuth::admit(const AdminRequest& request, Need need, Then then) {
  HttpCredentials presented = http_credentials_in(request);
  Login login{.proof = request.proof, .from = request.from, .token = std::move(presented.token)};
  const bool signs_in = presented.user && !guard_.access().users.empty();
  if (!signs_in || need.role == UserRole::none || !guard_.identify(login, rules_))
    return confirm_and_judge(request, need, login, std::move(then));
  if (signing_in_.size() >= max_signing_in)
    return then(std::unexpected(refuse(503, "too many passwords are being checked; try again", ErrorCode::overloaded)));
  const auto place = signing_in_.emplace(signing_in_.end());
  *place =
      guard_.sign_in(std::move(login), std::move(*presented.user), presented.password,
                     [this, place, &request, need, then = std::move(then)](const Result<Login>& signed_in) mutable {
                       signing_in_.erase(place);
                       confirm_and_judge(request, need, signed_in, std::move(then));
                     });
}

// A node with an incomplete list still shows its status, which explains why it does not catch up.
void AdminAuth::confirm_and_judge(const AdminRequest& request, Need need, const Result<Login>& login, Then then) {
  auto caller = judge(request, need, login);
  if (!caller) return then(std::unexpected(std::move(caller).error()));
  Admitted admitted{std::move(*caller), permit_for(*login, need.role)};
  const bool must_confirm = need.needs_leader || (need.role == UserRole::admin && has_incomplete_list(node_));
  if (!must_confirm || !may_be_shut_out(*login, rules_, guard_)) return then(std::move(admitted));
  confirmer_.confirm(longest_confirmation,
                     [this, &request, need, login, version = guard_.list_version(), admitted = std::move(admitted),
                      then = std::move(then)](const Result<void>& confirmed) mutable {
                       if (!confirmed)
                         return then(std::unexpected(refuse(409, confirmed.error().message, confirmed.error().code)));
                       if (version != guard_.list_version()) {
                         if (auto again = judge(request, need, login); !again)
                           return then(std::unexpected(std::move(again).error()));
                       }
                       then(std::move(admitted));
                     });
}

Permit AdminAuth::permit_for(const Login& login, UserRole needed) {
  return [this, login, needed]() -> Result<void> {
    const auto caller = guard_.identify(login, rules_);
    return caller ? check_role(*caller, needed) : fail(ErrorCode::denied, caller.error().message);
  };
}

std::expected<Caller, AdminAnswer> AdminAuth::judge(const AdminRequest& request, Need need,
                                                    const Result<Login>& login) {
  const auto caller = login ? guard_.identify(*login, rules_) : std::unexpected(login.error());
  if (!caller && caller.error().code == ErrorCode::unsupported) {
    guard_.audit().refusal(port_name, request.from, caller.error().message);
    return std::unexpected(refuse_as_denied(400, "plain text on a TLS port: connect with https://"));
  }
  const bool is_known = caller && caller->kind != Caller::Kind::anonymous;
  const AdminPolicy policy{.is_known = is_known || request.proof.is_encrypted, .host_names = host_names_};
  if (auto refusal = refusal_of_sender(request, policy)) return std::unexpected(std::move(*refusal));
  if (need.role == UserRole::none) return caller.value_or(Caller());
  if (!caller || (!is_known && caller->role == UserRole::none))
    return std::unexpected(demand_credentials(request, caller));
  const bool may_join = need.serves_joining && caller->kind == Caller::Kind::node;
  const auto allowed =
      guard_.authorize({*caller, AccessRequest::Kind::admin, request.path()}, may_join ? UserRole::none : need.role);
  if (!allowed) return std::unexpected(deny(request, *caller, allowed.error()));
  if (auto refusal = need.is_command ? refusal_of(request, policy) : std::nullopt)
    return std::unexpected(std::move(*refusal));
  return *caller;
}

AdminAnswer AdminAuth::deny(const AdminRequest& request, const Caller& caller, const Error& why) {
  guard_.audit().refusal(port_name, request.from,
                         fmt::format("{} for {}: {}", excerpt(request.path()), who_is(caller), why.message));
  return refuse_as_denied(403, why.message);
}

// RFC 6750, section 3. There is no challenge for a password: a browser would keep it, and send it unasked.
AdminAnswer AdminAuth::demand_credentials(const AdminRequest& request, const Result<Caller>& caller) {
  const bool has_tried_token = !http_credentials_in(request).token.empty();
  std::string text = "a user's certificate or password is required";
  bool needs_token = false;
  if (!caller) {
    needs_token = caller.error().code == wrong_token;
    text = needs_token ? "the token is wrong: send the one in this node's token file" : caller.error().message;
  } else if (request.proof.certificate) {
    text = names_nobody(*request.proof.certificate);
  } else if (!rules_.tokens.empty()) {
    needs_token = true;
    text = "a token is required: set the header Authorization: Bearer TOKEN";
    if (guard_.has_tls()) text += "; or use a user's certificate or password";
  }
  guard_.audit().refusal(port_name, request.from, text);
  JsonObject json;
  json.add("error", text).add("code", to_string(ErrorCode::denied));
  json.add("needs", std::string_view(needs_token ? "token" : "user"));
  AdminAnswer answer{.status = 401, .body = json.text() + "\n"};
  answer.challenge = has_tried_token ? R"(Bearer realm="keel", error="invalid_token")" : R"(Bearer realm="keel")";
  return answer;
}

}  // namespace keel
