#pragma once

#include <span>
#include <string>
#include <string_view>

#include "keel/replica/metrics.hpp"
#include "keelkv/namespace.hpp"

namespace keelkv {

class KvServer;

// The reply to INFO; all sections if none is named.
[[nodiscard]] std::string info_text(const KvServer& server, std::span<const std::string_view> sections);
[[nodiscard]] bool shows_keyspace(std::span<const std::string_view> sections);

// The reply to KEEL STATUS: the node's status as one line of JSON, for programs.
[[nodiscard]] std::string status_json(const KvServer& server);

class KvServer;

// The metrics of the data and its clients, for the admin port.
void add_metrics(const KvServer& server, MetricsText& out);

}  // namespace keelkv
