// Requests to an admin port that block, for tools.
#include "server/admin/admin_client.hpp"

#include <fmt/format.h>

#include "client/credentials.hpp"
#include "core/base/byte_text.hpp"
#include "core/base/json.hpp"
#include "core/base/try.hpp"
#include "server/admin/admin_call.hpp"
#include "server/admin/backup_offer.hpp"
#include "server/group/invitation.hpp"
#include "server/group/watched_call.hpp"
#include "server/replica/system_platform.hpp"

namespace keel {
namespace {

constexpr Duration longest_save = std::chrono::hours(6);  // a large state on a slow disk
constexpr Duration longest_piece = std::chrono::seconds(30);

class AdminBackupSource final : public BackupSource {
 public:
  AdminBackupSource(const SendToAdmin& send, const AdminAddress& address, const BackupOptions& options)
      : send_(send), address_(address), options_(options) {}

  Result<BackupInfo> begin() override {
    const auto timeout = std::chrono::ceil<std::chrono::milliseconds>(std::max(options_.timeout, Duration()));
    JsonObject request = for_group();
    request.add("local", options_.local).add("without_gate_data", options_.without_gate_data);
    if (options_.whole_log) request.add("whole_log", true);
    if (options_.last_index != 0) request.add("last_index", options_.last_index);
    KEEL_ASSIGN(const auto body, post("/backup", request.add("timeout_ms", timeout.count()), longest_save));
    auto offer = parse_backup_offer(body);
    if (offer) return offer;
    return at_node(offer.error().code == ErrorCode::wrong_version ? ErrorCode::wrong_version : ErrorCode::failed,
                   "unexpected reply: " + offer.error().message);
  }

  Result<std::vector<std::byte>> read(Index index, std::uint64_t offset) override {
    KEEL_ASSIGN(const auto body,
                post("/backup/part", for_group().add("index", index.value()).add("offset", offset), longest_piece));
    const ByteView bytes = as_bytes(body);
    return std::vector(bytes.begin(), bytes.end());
  }

 private:
  // A node that is no host refuses the field.
  [[nodiscard]] JsonObject for_group() const {
    return options_.group == 0 ? JsonObject() : JsonObject().add("group", options_.group);
  }
  Result<std::string> post(std::string_view target, const JsonObject& request, Duration timeout) const {
    auto reply = send_(target, request.text(), timeout);
    if (!reply) {
      const ErrorCode code = reply.error().code;
      return at_node(code == ErrorCode::timed_out || code == ErrorCode::denied ? code : ErrorCode::io,
                     reply.error().message);
    }
    if (reply->status == 200) return std::move(reply->body);
    if (is_about_token(*reply)) {
      return at_node(ErrorCode::failed, address_.token.empty() ? "this port requires its token, and none was given"
                                                               : "wrong token: this port requires another one");
    }
    if (reply->status == 404) return at_node(ErrorCode::unsupported, "this port makes no backups: check the address");
    for (const ErrorCode code :
         {ErrorCode::not_found, ErrorCode::no_leader, ErrorCode::timed_out, ErrorCode::unsupported,
          ErrorCode::overloaded, ErrorCode::corrupt, ErrorCode::denied}) {
      if (is_refused_with(*reply, code)) return at_node(code, refusal_in(*reply));
    }
    return at_node(ErrorCode::failed, refusal_in(*reply));
  }

  [[nodiscard]] std::unexpected<Error> at_node(ErrorCode code, std::string_view what) const {
    return fail(code, fmt::format("{}:{}: {}", address_.host, address_.port, what));
  }

  const SendToAdmin& send_;
  const AdminAddress& address_;
  const BackupOptions& options_;
};

Result<AdminTarget> target_for_caller(Executor& executor, const AdminAddress& address) {
  AdminAddress numbered = address;
  if (const auto port = net::port_of_service(address.port)) numbered.port = std::to_string(*port);
  KEEL_ASSIGN(const auto context, client::load_for_caller(address.tls, address.user, !address.token.empty(),
                                                          !address.password.empty(), executor.wall_now()));
  return AdminTarget{numbered, protect_blocking(executor, context, address.host)};
}

}  // namespace

Result<AdminReply> ask_admin(const AdminAddress& address, std::string_view target,
                             std::optional<std::string_view> change, Duration timeout) {
  SystemPlatform platform;
  KEEL_ASSIGN(const auto port, target_for_caller(platform.executor(), address));
  return call_admin(platform, port, target, change, timeout);
}

Result<AdminReply> ask_admin_while_alive(const AdminAddress& address, std::string_view target, std::string_view change,
                                         Duration timeout, Duration silence) {
  SystemPlatform platform;
  KEEL_ASSIGN(const auto port, target_for_caller(platform.executor(), address));
  return call_admin_while_alive(platform, port, target, change, timeout, silence);
}

Result<BackupInfo> back_up_by(const SendToAdmin& send, const AdminAddress& address, const std::filesystem::path& path,
                              const BackupOptions& options, const BackupProgress& progress) {
  AdminBackupSource source(send, address, options);
  return write_backup(source, path, progress);
}

// This call has no other node to turn to, and a state machine that saves on the node's loop keeps the port silent.
Result<BackupInfo> back_up_through(const AdminAddress& address, const std::filesystem::path& path,
                                   const BackupOptions& options, const BackupProgress& progress) {
  const auto send = [&address](std::string_view target, std::string_view change, Duration timeout) {
    return ask_admin(address, target, change, timeout);
  };
  return back_up_by(send, address, path, options, progress);
}

}  // namespace keel
