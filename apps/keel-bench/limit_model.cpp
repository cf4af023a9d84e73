#include "keel-bench/limit_model.hpp"

#include <fcntl.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <thread>
#include <utility>

#include "core/base/byte_text.hpp"
#include "core/wire/checksum.hpp"
#include "keel-bench/loopback.hpp"

namespace bench::sustained {
namespace {

constexpr std::size_t limit_file_bytes = 64u << 20;  // holds the most commands in flight, at their largest size
constexpr std::size_t limit_block_bytes = 4096;

template <class T>
T first_in(std::string_view bytes) {
  T value;
  std::memcpy(&value, bytes.data(), sizeof(T));
  return value;
}

std::string_view raw_bytes_of(const auto& value) { return {reinterpret_cast<const char*>(&value), sizeof(value)}; }

std::uint64_t record_checksum(std::string_view record) {
  return keel::wire::checksum_of(keel::as_bytes(record.substr(sizeof(std::uint64_t))));
}

}  // namespace

LimitModel::LimitModel(const Seat& seat, Execute execute)
    : leads_(seat.id == 1), execute_(std::move(execute)), bell_(::eventfd(0, 0)) {
  std::filesystem::create_directories(seat.data);
  file_ = ::open((seat.data + "/log").c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
  blocks_ = static_cast<char*>(std::aligned_alloc(2u << 20, limit_file_bytes));
  require_call(file_ >= 0 && blocks_ != nullptr, seat.data.c_str());
  ::fcntl(file_, F_SETFL, O_DIRECT);  // where the file system allows it
  ::madvise(blocks_, limit_file_bytes, MADV_HUGEPAGE);
  std::memset(blocks_, 0, limit_file_bytes);
  require_call(::write(file_, blocks_, limit_file_bytes) == limit_file_bytes && ::fsync(file_) == 0, "fill the log");
  if (leads_) {
    peers_ = {connect_to(seat.ports.at(1)), connect_to(seat.ports.at(2))};
  } else {
    peers_ = {accept_from(listen_on(port_behind_delay(seat.ports.at(seat.id - 1), seat.plan.round_trip_us)))};
  }
  std::thread([this] { loop(); }).detach();
}

void LimitModel::submit(std::span<const LoadMeter::Ticket> tickets,
                        const std::function<std::string_view(const LoadMeter::Ticket&)>& command_for, Answer answer) {
  std::unique_lock lock(mutex_);
  const bool was_empty = handed_.tickets.empty();
  for (const LoadMeter::Ticket& ticket : tickets) {
    const std::string_view command = command_for(ticket);
    handed_.records.append(raw_bytes_of(Head{0, command.size(), 0})).append(command);
    handed_.tickets.push_back(ticket);
  }
  handed_.answer = std::move(answer);
  lock.unlock();
  if (was_empty) ::eventfd_write(bell_, 1);
}

void LimitModel::loop() {
  enum Source : std::uint8_t { first_peer, second_peer, bell, ring };
  const int poller = ::epoll_create1(0);
  const auto watch = [&](int descriptor, std::size_t source, std::uint32_t events) {
    epoll_event event{events, {.u64 = source}};
    require_call(::epoll_ctl(poller, EPOLL_CTL_ADD, descriptor, &event) == 0, "epoll_ctl");
  };
  for (std::size_t peer = first_peer; peer < peers_.size(); ++peer)
    watch(peers_[peer], peer, EPOLLIN);
  watch(bell_, bell, EPOLLIN | EPOLLET);
  if (ring_) watch(ring_->descriptor(), ring, EPOLLIN);
  for (std::array<epoll_event, 4> ready{};;) {
    const auto count = static_cast<std::size_t>(std::max(::epoll_wait(poller, ready.data(), ready.size(), -1), 0));
    for (const epoll_event& event : std::span(ready).first(count)) {
      if (event.data.u64 <= second_peer) receive(event.data.u64);
      if (event.data.u64 == bell) take_calls();
    }
    if (const auto result = ring_ ? ring_->take_result() : std::nullopt) end_write(*result);
    if (writing_ == durable_ && last_ > durable_) start_write();
    apply();
  }
}

void LimitModel::take_calls() {
  {
    const std::scoped_lock lock(mutex_);
    if (handed_.tickets.empty()) return;
    std::swap(taken_, handed_);
  }
  for (std::size_t at = 0; at < taken_.records.size();) {
    char* const record = &taken_.records[at];
    const std::size_t size = sizeof(Head) + first_in<Head>({record, sizeof(Head)}).bytes;
    std::memcpy(record + offsetof(Head, commit), &applied_, sizeof(applied_));
    std::ranges::copy(raw_bytes_of(record_checksum({record, size})), record);
    at += size;
  }
  for (const int follower : peers_)
    send_all(follower, taken_.records);
  append(taken_.records, taken_.tickets.size());
  waiting_.insert(waiting_.end(), taken_.tickets.begin(), taken_.tickets.end());
  taken_.records.clear();
  taken_.tickets.clear();
}

void LimitModel::receive(std::size_t peer) {
  const ssize_t got = ::read(peers_[peer], buffer_.data(), buffer_.size());
  if (got <= 0) std::_Exit(0);
  std::string& incomplete = received_.at(peer);
  std::string_view rest(buffer_.data(), static_cast<std::size_t>(got));
  if (!incomplete.empty()) rest = incomplete.append(rest);
  for (; leads_ && rest.size() >= sizeof(commit_); rest.remove_prefix(sizeof(commit_)))
    commit_ = std::max(commit_, first_in<std::uint64_t>(rest));
  while (rest.size() >= sizeof(Head) && rest.size() - sizeof(Head) >= first_in<Head>(rest).bytes) {
    const auto head = first_in<Head>(rest);
    const std::string_view record = rest.substr(0, sizeof(Head) + head.bytes);
    require_call(head.checksum == record_checksum(record), "checksum mismatch");
    commit_ = head.commit;
    append(record, 1);
    rest.remove_prefix(record.size());
  }
  incomplete = std::string(rest);
}

void LimitModel::append(std::string_view records, std::uint64_t count) {
  unwritten_ += records;
  if (execute_) unapplied_ += records;
  last_ += count;
}

void LimitModel::start_write() {
  const std::size_t size = (unwritten_.size() + limit_block_bytes - 1) / limit_block_bytes * limit_block_bytes;
  require_call(size <= limit_file_bytes, "a follower lags by more than its log holds");
  std::ranges::copy(unwritten_, blocks_);
  unwritten_.clear();
  writing_ = last_;
  if (file_end_ + size > limit_file_bytes) file_end_ = 0;
  const std::size_t offset = std::exchange(file_end_, file_end_ + size);
  if (ring_ && ring_->submit(file_, keel::as_bytes(std::string_view(blocks_, size)), offset)) return;
  const iovec bytes{blocks_, size};
  end_write(::pwritev2(file_, &bytes, 1, static_cast<off_t>(offset), RWF_DSYNC));
}

void LimitModel::end_write(long result) {
  require_call(result > 0, "write the log");
  durable_ = writing_;
  if (!leads_) send_all(peers_.front(), raw_bytes_of(durable_));
}

void LimitModel::apply() {
  const std::uint64_t count = std::min(commit_, durable_) - applied_;
  if (count == 0) return;
  applied_ += count;
  std::string_view rest = unapplied_;
  for (std::uint64_t done = 0; execute_ && done < count; ++done) {
    const std::string_view command = rest.substr(sizeof(Head), first_in<Head>(rest).bytes);
    execute_(command);
    rest.remove_prefix(sizeof(Head) + command.size());
  }
  unapplied_.erase(0, unapplied_.size() - rest.size());
  if (!leads_) return;
  taken_.answer(std::span(waiting_).first(count));
  waiting_.erase(waiting_.begin(), waiting_.begin() + static_cast<std::ptrdiff_t>(count));
}

}  // namespace bench::sustained
