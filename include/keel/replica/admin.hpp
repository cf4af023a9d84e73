#pragma once

#include <functional>
#include <string>
#include <vector>

#include "keel/replica/metrics.hpp"

namespace keel {

// A replica's admin port: health checks, metrics, status, events and commands over HTTP, and a page to watch them.
// docs/reference/admin.md lists what it answers, and to whom. It runs on the replica's thread.
struct AdminOptions {
  // Where to listen: "127.0.0.1:9101"; port 0 picks a free port. Empty: there is no admin port.
  std::string listen = {};
  // A file with the token that requests must carry, at least 16 characters. Required unless `listen` is a loopback
  // address, or there is TLS. Read again when it changes; while clients move to a new token, each of its lines may have
  // one.
  std::string token_file = {};
  // The host names by which requests without a token may address this port. Numeric addresses and "localhost" are
  // always accepted; other names could be those of a web page that was directed here (DNS rebinding).
  std::vector<std::string> host_names = {};
  // Shown in the status: your program's version. Empty: Keel's.
  std::string version = {};
  // Adds your program's metrics. Called on the replica's thread for each request for metrics. With
  // ReplicaOptions::machine_thread it runs on that thread, and is left out if that takes more than a second.
  std::function<void(MetricsText&)> metrics = {};
  // Says why your program refuses writes that Keel would accept, such as at a limit of its own, or returns an empty
  // text. The admin page and `keelctl status` show it. The node stays ready, because it still serves reads and
  // deletions. Called on the replica's thread for each request for the status, also with ReplicaOptions::machine_thread.
  std::function<std::string()> why_writes_are_refused = {};
};

}  // namespace keel
