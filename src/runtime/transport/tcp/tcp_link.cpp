#include "runtime/transport/tcp/tcp_link.hpp"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "core/wire/in_place.hpp"
#include "runtime/transport/tcp/tcp_connection.hpp"
#include "runtime/transport/tcp/tcp_hub.hpp"
#include "runtime/transport/tcp/tcp_outbound.hpp"
#include "runtime/transport/tcp/tcp_peer.hpp"

namespace keel {

// Finds out whether this node and a peer accept each other's certificates, while the link keeps its working connection.
// The Hello of a trial expects its own sender. Every version judges the certificate first and then refuses such a
// Hello, so any answer but `denied` means that the certificate is good.
class TcpTrial final : public TcpConnection {
 public:
  TcpTrial(TcpHub& hub, TcpLink& link, std::unique_ptr<net::Stream> dialled);

  void start();

 private:
  void on_lost(const Error& why) override;
  void lost(const std::string& why) override { finish(RefusedCertificate::none, why); }
  void unreadable(const Error& error) override { lost(error.message); }
  void end() override { lost("the connection has ended"); }
  void keep_alive() override {}
  void on_welcome(ByteView bytes);
  void finish(RefusedCertificate refused, const std::string& why);

  TcpLink& link_;
  bool has_written_ = false;  // the Hello was written
};

TcpTrial::TcpTrial(TcpHub& hub, TcpLink& link, std::unique_ptr<net::Stream> dialled)
    : TcpConnection(hub, std::move(dialled)), link_(link) {}

void TcpTrial::start() {
  set_deadline();
  write_greeting(wire::encode(hub_.hello_to(hub_.options().self.node, link_.bulk())), [this] {
    has_written_ = true;
    read_greeting([this](ByteView bytes) { on_welcome(bytes); });
  });
}

void TcpTrial::on_welcome(ByteView bytes) {
  const auto welcome = wire::decode_welcome(bytes);
  if (!welcome) return unreadable(welcome.error());
  if (const auto proved = hub_.check_proof(proof(), link_.peer().id()); !proved)
    return finish(RefusedCertificate::theirs, proved.error().message);
  if (welcome->refusal == ErrorCode::denied) return finish(RefusedCertificate::own, welcome->reason);
  const auto self = shared_from_this();  // the link drops its reference
  link_.trial_passed();
}

void TcpTrial::on_lost(const Error& why) { finish(refused_in_handshake(why, has_written_), why.message); }

void TcpTrial::finish(RefusedCertificate refused, const std::string& why) {
  const auto self = shared_from_this();  // the link drops its reference
  link_.trial_failed(refused, why);
}

namespace {

constexpr Duration first_backoff = std::chrono::milliseconds(10);
// A link is renewed at most this often because the peer has connected with a newer certificate, or with one at all.
constexpr Duration upgrade_interval = std::chrono::seconds(2);
constexpr Duration trial_interval = std::chrono::seconds(2);
// The pause after all certificates were refused, because each of them costs both nodes a handshake.
constexpr Duration fallback_backoff = std::chrono::seconds(10);
// In silence timeouts. An attempt at an address that does not answer interrupts the link for half of one.
constexpr int timeouts_at_other_address = 4;

// The backoff doubles after each attempt, up to this limit. A member that comes back with an empty directory must be
// reached before it founds a cluster (Start::join_or_found), whatever timeout this cluster has.
Duration longest_backoff(const TcpOptions& options) {
  return std::min<Duration>(options.silence_timeout / 4, std::chrono::milliseconds(500));
}

// Seeds the backoff's jitter, which must differ between nodes that lost each other at the same moment.
std::uint64_t seed_of(NodeId self, NodeId peer, bool bulk) {
  return self.value() << 32 ^ peer.value() << 1 ^ static_cast<std::uint64_t>(bulk);
}

}  // namespace

TcpLink::TcpLink(TcpHub& hub, TcpPeer& peer, bool bulk)
    : hub_(hub),
      peer_(peer),
      bulk_(bulk),
      dial_timer_(hub.executor()),
      backoff_(first_backoff),
      random_(seed_of(hub.options().self.node, peer.id(), bulk)) {}

TcpLink::~TcpLink() { drop_connection(); }

void TcpLink::redial() {
  drop_connection();
  if (queued_messages_ > 0) drop_queue();
  backoff_ = first_backoff;
  failures_ = 0;
  next_fallback_ = {};
  choice_ = {};
  dial();
}

bool TcpLink::is_at_other_machine() const { return hub_.is_other_machine(peer_, dialled_, claimed_); }

void TcpLink::restart_keepalives() {
  if (connection_ != nullptr) connection_->restart_keepalives();
}

// An encrypted connection to a peer that is still trusted is given up only when a trial has shown that the next will
// work.
void TcpLink::recheck() {
  if (!up_) return;
  const PeerGuard& guard = *hub_.guard();
  if (!guard.keep(connection_->proof(), peer_.id()) || (!uses_tls_ && is_outdated())) {
    choice_ = {};
    return renew();
  }
  if (!uses_tls_ || wants_renewal_) return;
  const bool is_due =
      trial_generation_ != guard.generation() || (trial_ == nullptr && hub_.executor().now() >= next_trial_);
  if (is_due && (is_outdated() || choice_ != CertificateChoice())) begin_trial({});
}

// Whether either side has got new certificate files since the connection was made.
bool TcpLink::is_outdated() const {
  const auto in_use = connection_->proof().certificate;
  const auto newest = hub_.certificate_issued(peer_.id());
  const bool may_upgrade = newest && (in_use == nullptr || in_use->issued < *newest) &&
                           hub_.executor().now() >= up_since_ + upgrade_interval;
  return may_upgrade || generation_ != hub_.guard()->generation();
}

void TcpLink::begin_trial(CertificateChoice choice) {
  end_trial();
  auto stream = connect();
  if (stream && *stream == nullptr) return;
  trial_choice_ = choice;
  trial_generation_ = hub_.guard()->generation();
  next_trial_ = hub_.executor().now() + trial_interval;
  if (!stream) return trial_failed(RefusedCertificate::none, stream.error().message);
  trial_ = std::make_shared<TcpTrial>(hub_, *this, hub_.guard()->dial(std::move(*stream), choice));
  trial_->start();
}

void TcpLink::end_trial() {
  if (trial_ != nullptr) std::exchange(trial_, nullptr)->close();
}

void TcpLink::trial_passed() {
  end_trial();
  if (std::exchange(choice_, trial_choice_) != trial_choice_ || is_outdated()) return renew();
  hub_.guard()->not_renewed(peer_.id());
}

void TcpLink::trial_failed(RefusedCertificate which, const std::string& why) {
  end_trial();
  if (trial_choice_ == CertificateChoice()) {
    hub_.log(LogLevel::warn, fmt::format("trial {}", peer_.id().value()),
             fmt::format("cannot use the newest certificates with {}: {}", peer_.name(), why));
  }
  if (trial_choice_.step_back(which, hub_.guard()->older_certificates())) return begin_trial(trial_choice_);
  if (which != RefusedCertificate::none) next_trial_ = hub_.executor().now() + fallback_backoff;
  hub_.guard()->not_renewed(peer_.id());
}

// Reconnects between two writes and keeps the queue, so that no message is lost. A peer that does not read cannot keep
// the old connection by stalling a write: the next check closes it anyway.
void TcpLink::renew() {
  end_trial();
  if (writing_ && !std::exchange(wants_renewal_, true)) return;
  if (writing_) hub_.report_unreachable(peer_.id());
  drop_connection();
  dial();
}

bool TcpLink::has_room() const {
  const auto& options = hub_.options();
  return connection_ != nullptr && queued_messages_ < options.max_queued_messages &&
         queue_.size() < options.max_queued_bytes;
}

template <class... Parts>
void TcpLink::enqueue(const Parts&... message) {
  if (!has_room()) {
    ++peer_.counters().dropped_messages;
    return drop_queue();
  }
  if (const auto encoded = wire::encode(message..., queue_); !encoded) {
    ++peer_.counters().dropped_messages;
    hub_.log(LogLevel::warn, fmt::format("too large {}", peer_.id().value()),
             fmt::format("dropped a message: {}", encoded.error().message));
    return;
  }
  ++queued_messages_;
}

void TcpLink::send(const PeerMessage& message) { enqueue(message); }

void TcpLink::send(const Message& message, const Sender& sender) { enqueue(message, sender); }

void TcpLink::send_encoded(ByteView messages, std::size_t count) {
  if (!has_room()) {
    peer_.counters().dropped_messages += count;
    return drop_queue();
  }
  wire::append_encoded(messages, queue_);
  queued_messages_ += count;
}

void TcpLink::flush() {
  if (!up_ || writing_ || queue_.empty()) return;
  writing_ = true;
  writing_messages_ = std::exchange(queued_messages_, 0);
  writing_bytes_ = queue_.size();
  if (adapts_window()) writing_since_ = hub_.executor().now();
  connection_->send(queue_);
}

bool TcpLink::adapts_window() const { return bulk_ && hub_.has_other_groups(); }

std::size_t TcpLink::room() const {
  const std::size_t limit = std::min(most_room, window_ - std::min(window_, writing_bytes_));
  return limit - std::min(limit, queue_.size());
}

// The window is about what the link carries in a sixteenth of the silence timeout. If that is 62 ms, and a write of
// 256 kB has taken 500 ms, the window becomes 32 kB. A write that never found the stream full was only slow because the
// event loop is busy, and smaller writes would then cost throughput.
void TcpLink::adapt_window() {
  constexpr std::size_t least_window = 4u << 10;
  const Duration allowed = hub_.options().silence_timeout / 16;
  const Duration taken = hub_.executor().now() - writing_since_;
  PeerTraffic& traffic = hub_.traffic(peer_.id());
  traffic.sent_bytes += writing_bytes_;
  if (taken > allowed && connection_->was_write_blocked()) {
    traffic.was_send_slow = true;
    const double share = std::chrono::duration<double>(allowed) / taken;
    window_ = std::max(least_window, static_cast<std::size_t>(share * static_cast<double>(writing_bytes_)));
  } else {
    window_ = std::max(window_, 2 * writing_bytes_);
  }
}

void TcpLink::up() {
  up_ = true;
  next_fallback_ = {};
  up_since_ = hub_.executor().now();
  if (uses_tls_ && generation_ == hub_.guard()->generation()) hub_.guard()->connected(peer_.id(), choice_);
  if (dialled_ != peer_.address()) return_to_configured_address_later();
  peer_.up();
  flush();
}

// The link may have reached a machine that was replaced. It would leave as soon as the member sent a message, but the
// member's own link may likewise have reached a machine that this node has replaced.
void TcpLink::return_to_configured_address_later() {
  dial_timer_.after(timeouts_at_other_address * hub_.options().silence_timeout, [this] {
    if (!hub_.may_be_other_machine(peer_, dialled_, claimed_)) return return_to_configured_address_later();
    failures_ = 0;
    renew();
  });
}

bool TcpLink::begin_writing() { return !std::exchange(writing_, true); }

void TcpLink::written() {
  writing_ = false;
  if (adapts_window() && writing_bytes_ > 0) adapt_window();
  peer_.counters().sent_messages += std::exchange(writing_messages_, 0);
  peer_.counters().sent_bytes += std::exchange(writing_bytes_, 0);
  if (bulk_) hub_.bulk_written();
  wants_renewal_ ? renew() : flush();
}

void TcpLink::refused(ErrorCode code, std::string line) {
  ++peer_.counters().refused;
  peer_.note_trouble({code, line});
  hub_.log(LogLevel::warn, fmt::format("refusal {}", peer_.id().value()), std::move(line));
}

void TcpLink::unreadable(const Error& error) {
  ++peer_.counters().undecodable;
  peer_.note_trouble({error.code, fmt::format("{}: {}", peer_.name(), error.message)});
  hub_.log(LogLevel::warn, fmt::format("unreadable {}", peer_.id().value()),
           fmt::format("closed the connection to {}: {}", peer_.name(), error.message));
}

void TcpLink::tls_failed(const Error& why) {
  tries_plain_ = !hub_.guard()->requires_tls();
  if (tries_plain_ && why.code == ErrorCode::unsupported) return;  // normal while TLS is being turned on
  const char* const advice =
      why.code == ErrorCode::unsupported ? "; to turn TLS on node by node, use `TlsMode::optional`" : "";
  refused(why.code, fmt::format("no TLS with {}: {}{}", peer_.name(), why.message, advice));
}

void TcpLink::lost(const std::string& why) {
  peer_.note_trouble({ErrorCode::io, fmt::format("cannot reach {}: {}", peer_.name(), why)});
  const char* const what = up_ ? "lost the connection to {}: {}; reconnecting" : "cannot reach {}: {}; retrying";
  hub_.log(LogLevel::info, fmt::format("{} {}", up_ ? "ended" : "unreached", peer_.id().value()),
           fmt::format(fmt::runtime(what), peer_.name(), why));
}

// Steps back to an older certificate after a refusal. Only older certificates are subject to `fallback_backoff`,
// because the newest must be retried within `longest_backoff`. New certificate files end the pause: this node's in
// `dial`, and the peer's when the peer gets through to this node.
bool TcpLink::choose_older(RefusedCertificate which) {
  const Instant now = hub_.executor().now();
  const bool is_pausing = now < next_fallback_ && !hub_.certificate_issued(peer_.id());
  if (which == RefusedCertificate::none || is_pausing) return false;
  if (choice_.step_back(which, hub_.guard()->older_certificates())) return true;
  next_fallback_ = now + fallback_backoff;
  return false;
}

// A peer that accepts and then closes is treated like one that cannot be reached: the backoff starts again from its
// minimum only after a connection has lasted longer than the longest wait.
void TcpLink::down() {
  const RefusedCertificate which = std::exchange(refused_, RefusedCertificate::none);
  const bool tries_older = uses_tls_ && choose_older(which);
  if (tries_older) {
    tries_plain_ = false;
  } else {
    choice_ = {};
  }
  if (tries_older || tries_plain_) {
    drop_connection();
    return dial();
  }
  if (!up_) ++failures_;
  if (up_ && hub_.executor().now() - up_since_ > 2 * longest_backoff(hub_.options())) backoff_ = first_backoff;
  drop_connection();
  drop_queue();
  dial_later();
}

void TcpLink::dial() {
  dial_timer_.cancel();
  PeerGuard* const guard = hub_.guard();
  const bool tries_plain = std::exchange(tries_plain_, false);
  uses_tls_ = guard != nullptr && !tries_plain;
  if (guard != nullptr && generation_ != guard->generation()) {
    generation_ = guard->generation();
    next_fallback_ = {};
  }
  if (peer_.address().empty()) return;
  const std::vector<std::string> addresses = peer_.addresses();
  dialled_ = addresses[failures_ % addresses.size()];
  auto stream = connect();
  if (!stream) {
    lost(stream.error().message);
    return down();
  }
  if (*stream == nullptr) return dial_later();
  connection_ = std::make_shared<TcpOutbound>(
      hub_, *this, uses_tls_ ? guard->dial(std::move(*stream), choice_) : std::move(*stream));
  connection_->start();
}

Result<std::unique_ptr<net::Stream>> TcpLink::connect() {
  const auto parsed = net::Address::parse(dialled_);
  auto found = parsed ? hub_.network().resolver().find(*parsed) : std::unexpected(parsed.error());
  if (!found) return nullptr;
  if (!*found) return std::unexpected(found->error());
  auto& endpoints = **found;
  const auto first = static_cast<std::ptrdiff_t>(failures_ / peer_.addresses().size() % endpoints.size());
  std::ranges::rotate(endpoints, endpoints.begin() + first);
  return hub_.network().connect(std::move(endpoints));
}

// Waits for between half the backoff and all of it, so that nodes that lost each other at the same moment do not all
// dial at once.
void TcpLink::dial_later() {
  const Duration longest = longest_backoff(hub_.options());
  const auto half = std::min(backoff_, longest).count() / 2;
  const Duration delay(half + static_cast<Duration::rep>(random_() % static_cast<std::uint64_t>(half + 1)));
  backoff_ = std::min(2 * backoff_, longest);
  dial_timer_.after(delay, [this] { dial(); });
}

void TcpLink::drop_queue() {
  peer_.counters().dropped_messages += std::exchange(queued_messages_, 0);
  queue_.clear();
  hub_.report_unreachable(peer_.id());
}

void TcpLink::drop_connection() {
  end_trial();
  dial_timer_.cancel();
  if (connection_ != nullptr) std::exchange(connection_, nullptr)->close();
  peer_.counters().dropped_messages += std::exchange(writing_messages_, 0);
  writing_bytes_ = 0;
  writing_ = false;
  up_ = false;
  wants_renewal_ = false;
  claimed_.clear();
}

void TcpLink::add_queued(TcpPeerStats& stats) const {
  stats.queued_messages += queued_messages_ + writing_messages_;
  stats.queued_bytes += queue_.size() + writing_bytes_;
}

}  // namespace keel
