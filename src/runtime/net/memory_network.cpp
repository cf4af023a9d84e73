#include "runtime/net/memory_network.hpp"

#include <algorithm>
#include <array>

#include "core/base/assert.hpp"

namespace keel::net {
namespace {

bool is_wildcard(const std::string& host) { return host == "0.0.0.0" || host == "::"; }

}  // namespace

// What a kernel would know about both sides of a connection. Packets share it, so it outlives the streams.
struct MemoryFabric::Link {
  static constexpr std::size_t dialler = 0;
  static constexpr std::size_t acceptor = 1;
  struct Side {
    std::string machine;
    Address address;
    End* stream = nullptr;  // null once closed
    std::deque<std::byte> inbox;
    std::size_t room = 0;  // the send window in bytes; 0 until connected
    bool has_end = false;  // the other side has ended its writing
    std::optional<Error> failure;
  };

  std::array<Side, 2> sides;
  Addresses untried;
};

// One side of a link.
class MemoryFabric::End final : public Stream {
 public:
  End(MemoryFabric& fabric, Executor& executor, std::shared_ptr<Link> link, std::size_t side)
      : fabric_(fabric),
        executor_(executor),
        link_(std::move(link)),
        own_(link_->sides[side]),
        other_(link_->sides[1 - side]) {
    own_.stream = this;
  }
  ~End() override {
    executor_.cancel(wake_);
    own_.stream = nullptr;
    resets_ || !own_.inbox.empty() ? send(reset) : end_writing();
  }
  End(const End&) = delete;
  End& operator=(const End&) = delete;

  Result<std::size_t> read(std::span<std::byte> into) override {
    const std::size_t count = std::min(into.size(), own_.inbox.size());
    if (count == 0 && own_.has_end) return end_of_stream();
    if (count == 0) return own_.failure ? Result<std::size_t>(std::unexpect, *own_.failure) : 0;
    std::copy_n(own_.inbox.begin(), count, into.begin());
    own_.inbox.erase(own_.inbox.begin(), own_.inbox.begin() + static_cast<std::ptrdiff_t>(count));
    send([count](Link::Side& writer) { writer.room += count; });
    return count;
  }

  Result<std::size_t> write(std::span<const ByteView> pieces) override {
    if (own_.failure) return std::unexpected(*own_.failure);
    if (has_ended_) return fail(ErrorCode::io, "Broken pipe");
    std::vector<std::byte> bytes;
    for (ByteView piece : pieces.first(std::min(pieces.size(), max_gathered))) {
      piece = piece.first(std::min(piece.size(), own_.room - bytes.size()));
      bytes.insert(bytes.end(), piece.begin(), piece.end());
    }
    const std::size_t count = bytes.size();
    if (count == 0) return 0;
    own_.room -= count;
    send([&fabric = fabric_, link = link_, &writer = own_, bytes = std::move(bytes)](Link::Side& reader) {
      if (reader.stream == nullptr) return send(fabric, link, reader, writer, reset);
      reader.inbox.insert(reader.inbox.end(), bytes.begin(), bytes.end());
    });
    return count;
  }

  void when_readable(Task task) override { wait(readable_, std::move(task)); }
  void when_writable(Task task) override { wait(writable_, std::move(task)); }
  void end_writing() override {
    if (!std::exchange(has_ended_, true)) send([](Link::Side& reader) { reader.has_end = true; });
  }
  void reset_when_closed() override { resets_ = true; }
  [[nodiscard]] Address local() const override { return own_.address; }
  [[nodiscard]] Address remote() const override { return other_.address; }

  // Something has changed on this side. Runs one task at a time, because each may destroy the stream.
  void wake() {
    if (wake_ != TimerId() || ready_task() == nullptr) return;
    wake_ = executor_.at(executor_.now(), [this] {
      wake_ = TimerId();
      Task* const ready = ready_task();
      if (ready == nullptr) return;
      Task task = std::exchange(*ready, nullptr);
      wake();
      task();
    });
  }

  // `change` is applied to the side `to` when the packet arrives.
  using Change = std::move_only_function<void(Link::Side&)>;
  static void send(MemoryFabric& fabric, std::shared_ptr<Link> link, const Link::Side& from, Link::Side& to,
                   Change change) {
    fabric.send(from.machine, to.machine, [link = std::move(link), &to, change = std::move(change)]() mutable {
      change(to);
      if (to.stream != nullptr) to.stream->wake();
    });
  }

 private:
  static void reset(Link::Side& side) { side.failure = Error{ErrorCode::io, "Connection reset by peer"}; }
  void send(Change change) { send(fabric_, link_, own_, other_, std::move(change)); }

  void wait(Task& waiting, Task task) {
    KEEL_ASSERT(!waiting, "one task waits at a time");
    waiting = std::move(task);
    wake();
  }
  Task* ready_task() {
    if (writable_ && (own_.room > 0 || own_.failure)) return &writable_;
    return readable_ && (!own_.inbox.empty() || own_.has_end || own_.failure) ? &readable_ : nullptr;
  }

  MemoryFabric& fabric_;
  Executor& executor_;
  const std::shared_ptr<Link> link_;
  Link::Side& own_;
  Link::Side& other_;
  Task readable_;
  Task writable_;
  TimerId wake_;
  bool has_ended_ = false;
  bool resets_ = false;
};

class MemoryFabric::Port final : public Listener {
 public:
  Port(MemoryFabric& fabric, Executor& executor, std::string machine, Address address, Callbacks callbacks)
      : fabric_(fabric),
        executor_(executor),
        machine_(std::move(machine)),
        address_(std::move(address)),
        callbacks_(std::move(callbacks)) {
    fabric_.ports_[{machine_, address_.port}] = this;
  }
  ~Port() override {
    executor_.cancel(wake_);
    fabric_.ports_.erase({machine_, address_.port});
    for (const auto& stream : backlog_)
      stream->reset_when_closed();
  }
  Port(const Port&) = delete;
  Port& operator=(const Port&) = delete;

  [[nodiscard]] Address address() const override { return address_; }

  // The connection exists from now on, even if the listener's process is paused. Returns false if the backlog is full.
  bool add(std::shared_ptr<Link> link) {
    constexpr std::size_t longest_backlog = 4096;
    if (backlog_.size() == longest_backlog) return false;
    backlog_.push_back(std::make_unique<End>(fabric_, executor_, std::move(link), Link::acceptor));
    if (backlog_.size() == 1) accept_soon();
    return true;
  }

 private:
  void accept_soon() {
    wake_ = executor_.at(executor_.now(), [this, accepted = callbacks_.accepted] {
      auto stream = std::move(backlog_.front());
      backlog_.pop_front();
      if (!backlog_.empty()) accept_soon();
      accepted(std::move(stream));
    });
  }

  MemoryFabric& fabric_;
  Executor& executor_;
  const std::string machine_;
  const Address address_;
  const Callbacks callbacks_;
  std::deque<std::unique_ptr<Stream>> backlog_;
  TimerId wake_;
};

std::optional<Result<Addresses>> MemoryFabric::find(const Address& address) {
  if (address.is_numeric()) return Addresses{address};
  Addresses found;
  if (const auto name = names_.find(address.host); name != names_.end()) {
    for (const std::string& host : name->second)
      found.push_back({host, address.port});
  }
  if (!found.empty()) return found;
  return fail(ErrorCode::not_found, "cannot look up '" + address.host + "': Name or service not known");
}

void MemoryFabric::send(const std::string& from, const std::string& to, Task packet) {
  Route& route = routes_[{from, to}];
  route.packets.push_back(std::move(packet));
  executor_.at(executor_.now() + options_.delay, [&route] {
    ++route.due;
    deliver(route);
  });
}

void MemoryFabric::deliver(Route& route) {
  for (; !route.is_cut && route.due > 0; --route.due) {
    Task packet = std::move(route.packets.front());
    route.packets.pop_front();
    packet();
  }
}

void MemoryFabric::heal(const std::string& from, const std::string& to) {
  Route& route = routes_[{from, to}];
  route.is_cut = false;
  deliver(route);
}

void MemoryFabric::dial(const std::shared_ptr<Link>& link) {
  auto& [dialler, acceptor] = link->sides;
  if (link->untried.empty()) {
    dialler.failure = acceptor.machine.empty() ? Error{ErrorCode::io, "no address to connect to"}
                                               : Error{ErrorCode::not_found, "Connection refused"};
    return;
  }
  acceptor.address = link->untried.front();
  link->untried.erase(link->untried.begin());
  const bool is_local = acceptor.address.is_loopback();
  acceptor.machine = is_local ? dialler.machine : acceptor.address.host;
  dialler.address = {is_local ? acceptor.address.host : dialler.machine, free_port(dialler.machine)};
  if (!routes_[{dialler.machine, acceptor.machine}].is_cut)
    send(dialler.machine, acceptor.machine, [this, link] { answer(link); });
}

void MemoryFabric::answer(const std::shared_ptr<Link>& link) {
  auto& [dialler, acceptor] = link->sides;
  const auto port = ports_.find({acceptor.machine, acceptor.address.port});
  const std::string bound = port == ports_.end() ? "" : port->second->address().host;
  const bool is_accepted = (bound == acceptor.address.host || is_wildcard(bound)) && port->second->add(link);
  if (is_accepted) acceptor.room = options_.window;
  End::send(*this, link, acceptor, dialler, [this, link, is_accepted](Link::Side& side) {
    if (is_accepted) {
      side.room = options_.window;
    } else if (side.stream != nullptr) {
      dial(link);
    }
  });
}

std::uint16_t MemoryFabric::free_port(const std::string& machine) {
  constexpr int first = 32768;
  do {
    last_port_ = static_cast<std::uint16_t>(first + (last_port_ + 1) % first);
  } while (ports_.contains({machine, last_port_}));
  return last_port_;
}

Result<std::unique_ptr<Listener>> MemoryNetwork::listen(const Address& address, Listener::Callbacks callbacks) {
  if (address.host != machine_ && !address.is_loopback() && !is_wildcard(address.host))
    return fail(ErrorCode::io, "no network interface of this machine has this address");
  const std::uint16_t port = address.port != 0 ? address.port : fabric_.free_port(machine_);
  if (fabric_.ports_.contains({machine_, port})) return fail(ErrorCode::io, "another program is using this port");
  return std::make_unique<MemoryFabric::Port>(fabric_, executor_, machine_, Address{address.host, port},
                                              std::move(callbacks));
}

std::unique_ptr<Stream> MemoryNetwork::connect(Addresses addresses) {
  using Link = MemoryFabric::Link;
  const auto link = std::make_shared<Link>();
  link->sides[Link::dialler].machine = machine_;
  link->untried = std::move(addresses);
  fabric_.dial(link);
  return std::make_unique<MemoryFabric::End>(fabric_, executor_, link, Link::dialler);
}

}  // namespace keel::net
