// What keelctl needs to back up, restore and recover hosts, on virtual time. Only the backup's files are real.
#pragma once

#include "hosts/offline/host_ports.hpp"
#include "server/admin/admin_client.hpp"
#include "server/group/watched_call.hpp"
#include "virtual_ranges.hpp"

namespace keel::test {

class VirtualPorts final : public HostPorts {
 public:
  // Thrown from `before_call`, it stands for the tool's death.
  struct Interrupted {};

  explicit VirtualPorts(VirtualHosts& hosts) : hosts_(hosts) {}

  [[nodiscard]] std::size_t size() const override { return hosts_.size(); }
  [[nodiscard]] std::string name(std::size_t port) const override { return VirtualHosts::address_of(port + 1); }
  Result<AdminReply> post(std::size_t port, std::string_view target, std::string_view body, Duration timeout,
                          Duration silence) override {
    if (before_call) before_call(target);
    return send(port, target, body, timeout, silence);
  }
  Result<BackupInfo> back_up(std::size_t port, const std::filesystem::path& file, const BackupOptions& options,
                             Duration timeout, Duration silence) override {
    source = port + 1;
    if (before_call) before_call("/backup");
    const auto each = [&](auto target, auto body, auto usual) {
      return send(port, target, body, std::min(usual, timeout), silence);
    };
    return back_up_by(each, address_of(port), file, options);
  }
  [[nodiscard]] Instant now() const override { return Instant(hosts_.now().time_since_epoch()); }
  void pause(Duration time) override { hosts_.run_for(time); }

  std::function<void(std::string_view target)> before_call;
  std::uint64_t source = 0;  // of the last download
  std::string lines;
  const ReportStep report = [this](const std::string& line) { lines += line + "\n"; };

 private:
  [[nodiscard]] AdminAddress address_of(std::size_t port) const {
    return {name(port), "9101", std::string(sim::simulated_token)};
  }
  Result<AdminReply> send(std::size_t port, std::string_view target, std::string_view body, Duration timeout,
                          Duration silence) {
    if (!hosts_.runs(port + 1)) return fail(ErrorCode::io, "connection refused");
    sim::Computer computer(hosts_.environment(), VirtualHosts::address_of(199), sim::Random(1));
    sim::SimPlatform platform(computer);
    return call_admin_while_alive(platform, {address_of(port)}, target, body, timeout, silence);
  }

  VirtualHosts& hosts_;
};

// The value of each of these one-letter keys, or why it has none, with commas between them.
inline std::string values_by_key(VirtualHosts& hosts, std::string_view keys) {
  VirtualHosts::Remote& client = hosts.add_client(true);
  std::vector<std::string> values;
  for (const char key : keys)
    values.push_back(word_of(call_for_key(hosts, client, client::RequestKind::read, {key}, {key})));
  return fmt::format("{}", fmt::join(values, ","));
}

}  // namespace keel::test
