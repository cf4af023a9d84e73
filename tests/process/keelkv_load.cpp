#include "keelkv_load.hpp"

#include <algorithm>
#include <array>

#include "runtime/net/system/blocking_stream.hpp"
#include "runtime/tls/blocking.hpp"
#include "runtime/tls/directory.hpp"

namespace keel::test {

namespace {

constexpr std::array<std::string_view, 5> certainly_refused = {"CLUSTERDOWN", "TRYAGAIN", "BUSY", "MOVED", "LOADING"};

void count(KeelkvLoad::Totals& totals, const std::optional<RedisReply>& reply) {
  if (reply && !reply->is_error()) {
    ++totals.acknowledged;
  } else if (reply && std::ranges::count(certainly_refused, reply->word()) > 0) {
    ++totals.refused;
  } else {
    ++totals.unknown;
    if (reply && reply->word() != "TIMEOUT") totals.unexpected = reply->text;
  }
}

// For commands of plain words whose reply is one line. Replace it after a call without a reply.
class LoadConnection {
 public:
  LoadConnection(std::uint16_t port, std::shared_ptr<const tls::Context> tls) : port_(port), tls_(std::move(tls)) {}
  [[nodiscard]] const std::shared_ptr<const tls::Context>& tls() const { return tls_; }

  std::optional<RedisReply> call(const std::string& command) {
    const SteadyTime deadline = in(patience);
    if (!stream_ && !connect(deadline)) return RedisReply{'-', "CLUSTERDOWN not even connected", 0, {}};
    std::string line = command + "\r\n";
    if (!stream_->write_all(std::as_bytes(std::span(line)), deadline)) return std::nullopt;
    for (line.clear(); !line.ends_with("\r\n");) {
      std::array<char, 256> bytes{};
      const auto size = stream_->read_some(std::as_writable_bytes(std::span(bytes)), deadline);
      if (!size) return std::nullopt;
      line.append(bytes.data(), *size);
    }
    return RedisReply{line.front(), line.substr(1, line.size() - 3), 0, {}};
  }

 private:
  using Stream = tls::Blocking<net::BlockingStream>;

  bool connect(SteadyTime deadline) {
    auto wire = net::BlockingStream::connect({"127.0.0.1", port_}, deadline);
    if (!wire) return false;
    auto stream = Stream::over(std::move(*wire), tls_.get(), "127.0.0.1", deadline);
    if (stream) stream_.emplace(std::move(*stream));
    return stream.has_value();
  }

  std::uint16_t port_;
  std::shared_ptr<const tls::Context> tls_;
  std::optional<Stream> stream_;
};

}  // namespace

KeelkvLoad::KeelkvLoad(KeelkvCluster& cluster, std::size_t writers) : cluster_(cluster), acknowledged_(writers) {
  for (std::size_t node = 0; node < cluster.size(); ++node)
    ports_.push_back(cluster.port(node));
  for (std::size_t writer = 0; writer < writers; ++writer)
    threads_.emplace_back([this, writer] { write(writer); });
}

void KeelkvLoad::stop() {
  stopping_ = true;
  changed_.notify_all();
  for (std::thread& thread : threads_) {
    if (thread.joinable()) thread.join();
  }
}

void KeelkvLoad::use_tls(const std::filesystem::path& directory) {
  auto loaded = tls::load({.directory = directory}, tls::system_time()).value();
  const std::lock_guard lock(mutex_);
  tls_ = std::move(loaded);
}

std::string KeelkvLoad::key(std::size_t writer, std::uint64_t number) {
  return "load:" + std::to_string(writer) + ":" + std::to_string(number);
}

void KeelkvLoad::write(std::size_t writer) {
  std::size_t node = writer;
  auto client = std::make_unique<LoadConnection>(ports_[node % ports_.size()], nullptr);
  for (std::uint64_t number = 0; !stopping_; ++number) {
    const bool counts = number % 4 == 3;
    const auto reply = client->call(counts ? std::string("INCR ") + counter_key
                                           : "SET " + key(writer, number) + " " + std::to_string(number));
    std::unique_lock lock(mutex_);
    count(totals_, reply);
    if (counts) count(counter_, reply);
    if (reply && !reply->is_error()) {
      const auto now = std::chrono::steady_clock::now();
      if (last_acknowledged_ != SteadyTime()) {
        const auto pause = std::chrono::duration_cast<std::chrono::milliseconds>(now - last_acknowledged_);
        totals_.longest_pause = std::max(totals_.longest_pause, pause);
      }
      last_acknowledged_ = now;
      if (!counts) acknowledged_[writer].push_back(number);
      changed_.notify_all();
      if (client->tls() != tls_) client = std::make_unique<LoadConnection>(ports_[node % ports_.size()], tls_);
      continue;
    }
    client = std::make_unique<LoadConnection>(ports_[++node % ports_.size()], tls_);
    // There is no leader. Retrying at full speed would only take processor time from the election. No check depends on
    // this delay.
    changed_.wait_for(lock, std::chrono::milliseconds(5), [this] { return stopping_.load(); });
  }
}

bool KeelkvLoad::await_acknowledged(std::uint64_t more) {
  std::unique_lock lock(mutex_);
  const std::uint64_t wanted = totals_.acknowledged + more;
  return changed_.wait_until(lock, in(patience), [&] { return totals_.acknowledged >= wanted; });
}

KeelkvLoad::Totals KeelkvLoad::totals() const {
  const std::lock_guard lock(mutex_);
  return totals_;
}

KeelkvLoad::Totals KeelkvLoad::counter() const {
  const std::lock_guard lock(mutex_);
  return counter_;
}

std::vector<std::string> KeelkvLoad::missing_on(std::size_t node) const {
  constexpr std::size_t at_once = 500;
  std::vector<std::string> missing;
  const auto client = cluster_.client(node);
  for (std::size_t writer = 0; writer < acknowledged_.size(); ++writer) {
    const auto& numbers = acknowledged_[writer];
    for (std::size_t begin = 0; begin < numbers.size(); begin += at_once) {
      const std::size_t end = std::min(begin + at_once, numbers.size());
      std::vector<std::vector<std::string>> asks;
      for (std::size_t i = begin; i < end; ++i)
        asks.push_back({"KEEL", "GET", key(writer, numbers[i])});
      client->send(asks);
      for (std::size_t i = begin; i < end; ++i) {
        const auto reply = client->receive();
        const bool there = reply && reply->items.size() == 2 && reply->items[1].text == std::to_string(numbers[i]);
        if (!there) missing.push_back(key(writer, numbers[i]));
      }
    }
  }
  return missing;
}

}  // namespace keel::test
