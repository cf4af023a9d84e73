#include <optional>
#include <utility>

#include "keel/asio/executor.hpp"
#include "keel/asio/run.hpp"
#include "net/system/system_network.hpp"
#include "net/system/system_resolver.hpp"
#include "replica/admin/admin_call.hpp"

namespace keel {

Result<AdminReply> ask_admin(const AdminAddress& address, std::string_view target,
                             std::optional<std::string_view> change, Duration timeout) {
  AdminAddress numbered = address;
  if (const auto port = net::port_of_service(address.port)) numbered.port = std::to_string(*port);
  boost::asio::io_context loop(1);
  AsioExecutor executor(loop);
  net::SystemNetwork network(executor);
  // A slow name server does not count against the timeout. The call finds the result, and reports any error.
  if (const auto server = address_of(numbered)) (void)network.resolver().wait_for(*server, net::whole_lookup);
  std::optional<AdminCall> call;
  return run_until_done<AdminReply>(loop, [&](Completion<AdminReply> done) {
    call.emplace(network, numbered, target, change, timeout, std::move(done));
  });
}

}  // namespace keel
