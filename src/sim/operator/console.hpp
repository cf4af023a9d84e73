#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "keel/base/json.hpp"
#include "keel/replica/admin_client.hpp"
#include "keel/replica/report.hpp"
#include "sim/operator/site.hpp"

namespace keel::sim {

// Calls the servers' admin ports from the operator's own computer. Every call waits for its result.
class Console {
 public:
  struct Backup {
    BackupInfo info;
    std::string state;
  };

  explicit Console(Site& site) : site_(site), platform_(site.add_computer()) {}

  [[nodiscard]] bool is_ready(const Server& server);
  [[nodiscard]] Result<NodeReport> status(const Server& server);
  // The body of the reply. Errors: those of the connection; `unsupported`; `failed` for any other refusal.
  Result<std::string> post(const Server& server, std::string_view target, const JsonObject& body);
  [[nodiscard]] Result<Backup> back_up(const Server& server);

 private:
  Result<std::string> ask(const Server& server, std::string_view target, std::optional<std::string_view> body,
                          Duration timeout);

  Site& site_;
  SimPlatform platform_;
};

}  // namespace keel::sim
