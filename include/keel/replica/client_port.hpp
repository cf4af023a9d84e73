#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>

namespace keel {

// A replica's port for programs outside the cluster, which use a keel::Client. It runs on the replica's thread.
struct ClientPortOptions {
  // Where to listen: "127.0.0.1:7201"; port 0 picks a free port. Empty: there is no such port.
  std::string listen = {};
  // Answers `Client::read`: called on the state machine's thread when that has what the client wants to see. It must
  // not block. What it throws becomes the client's error. Empty: reads are refused.
  std::function<std::string(std::string_view query)> answer = {};
  // A file with the token that clients must present, at least 16 characters. Required unless `listen` is a loopback
  // address, or there is TLS. Read again when it changes; while clients move to a new token, each of its lines may have
  // one.
  std::string token_file = {};
  std::size_t max_connections = 1000;  // further clients are refused with `overloaded`
  // The longest command or query; longer ones are refused with `too_large`. At most 16 MiB less 4 KiB. A connection can
  // hold a few times as much memory, and 16 MiB of replies that its client does not read.
  std::size_t max_request_bytes = 1u << 20;
};

}  // namespace keel
