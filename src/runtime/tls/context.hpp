// Keys and sessions. With authority.hpp and password.hpp, this is all that Keel asks of OpenSSL: tls/openssl implements
// it, and tls/absent refuses it with `unsupported`.
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "runtime/tls/identity.hpp"

namespace keel::tls {

// A certificate is accepted this long before it becomes valid, because its authority's clock may be ahead.
inline constexpr std::chrono::minutes clock_tolerance{10};
inline constexpr std::size_t max_record_bytes = 16384;  // of plain text

// Error: `unsupported`, in a build without OpenSSL.
[[nodiscard]] Result<void> check_available();

struct File {
  std::string path;  // for messages; empty: there is none
  std::string text;
  bool operator==(const File&) const = default;
};

// The contents of a directory of certificates, for one holder.
struct Files {
  File authorities;
  File certificate;  // followed by intermediate authorities. A client may have none
  File key;
  File identities;
  bool operator==(const Files&) const = default;
};

// Encrypts one connection, from bytes to bytes. One thread at a time may use it. Each call takes what it can from the
// start of `in`, and appends what is to be sent to `out`, also if it fails.
//
// Errors: `denied` if either side refuses the other, with the reason; `io` for damaged bytes.
class Session {
 public:
  virtual ~Session() = default;

  // Whether the handshake is complete. Takes about a millisecond.
  [[nodiscard]] virtual Result<bool> handshake(ByteView& in, std::vector<std::byte>& out) = 0;
  // Returns the number of bytes; 0 if it needs more input. Also fails with `net::end_of_stream`.
  [[nodiscard]] virtual Result<std::size_t> decrypt(ByteView& in, std::span<std::byte> into,
                                                    std::vector<std::byte>& out) = 0;
  // Whether `decrypt` returns bytes without more input.
  [[nodiscard]] virtual bool has_decrypted() const = 0;
  // Encrypts one record. `plain` has 1 to `max_record_bytes` bytes.
  [[nodiscard]] virtual Result<void> encrypt(ByteView plain, std::vector<std::byte>& out) = 0;
  virtual void end_writing(std::vector<std::byte>& out) = 0;
  // The other side's certificate, after the handshake; null if it has presented none.
  [[nodiscard]] virtual std::shared_ptr<const net::Certificate> certificate() const = 0;
};

class Context;

struct SessionOptions {
  bool is_server = false;
  bool needs_certificate = false;  // a server refuses a client without a certificate
  bool is_busy = false;            // keeps 34 KiB of buffers between calls, which is faster
  std::string host = {};           // the host that a client requires in the server's certificate; empty: any
  WallTime now = {};
  bool expects_client = false;  // the server shows a client's certificate, because a client is trying its own files
  // Between peers: this node's earlier certificates, which count from 1. Only their keys are used, never their
  // authorities.
  std::vector<std::shared_ptr<const Context>> older = {};
  std::size_t shows_older = 0;  // which certificate of `older` a client presents; 0: its current one
  std::size_t asks_for_older =
      0;  // which older server certificate a client without `host` wants; a server that lacks it shows its newest
};

// How the holder's own certificate was verified.
struct Verification {
  net::Certificate anchor;  // in ca.crt: an authority, or the holder's certificate itself
  WallTime valid_from;      // the latest start of validity in the chain
  WallTime made_at;
};

// One checked set of files. It never changes, and any thread may use it.
class Context {
 public:
  // Checks that the key fits the certificate, and that the authorities vouch for that now, for a client and perhaps for
  // a server. Then tries a handshake with these files on both sides. Error: `invalid`, naming the file.
  [[nodiscard]] static Result<std::shared_ptr<const Context>> make(Files files, bool serves, WallTime now);
  virtual ~Context() = default;

  [[nodiscard]] virtual const Files& files() const = 0;
  // What is wrong with the files, although they work and protect all that they should. Each text names its file.
  [[nodiscard]] virtual const std::vector<std::string>& flaws() const = 0;
  [[nodiscard]] virtual const std::optional<net::Certificate>& own() const = 0;
  // Empty without `own`.
  [[nodiscard]] virtual const Verification& verification() const = 0;
  // The authorities that may vouch for a caller.
  [[nodiscard]] virtual const std::vector<net::Certificate>& authorities() const = 0;
  [[nodiscard]] virtual const IdentityMap& identities() const = 0;
  [[nodiscard]] virtual std::unique_ptr<Session> begin(const SessionOptions& options) const = 0;
};

// Whether it is time to warn: in the last 30 days, or the last fifth of a shorter life.
[[nodiscard]] bool expires_soon(const net::Certificate& certificate, WallTime now);

// "2026-12-26 19:10:56 UTC"
[[nodiscard]] std::string time_text(WallTime time);

}  // namespace keel::tls
