#include "keel-bench/limits.hpp"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <future>
#include <memory>
#include <system_error>
#include <thread>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>

#include "keel-bench/servers.hpp"
#include "keel/wire/frame.hpp"

namespace bench {
namespace {

template <class Step>
double steps_per_second(double seconds, Step step) {
  const auto began = std::chrono::steady_clock::now();
  for (std::size_t done = 1;; ++done) {
    step();
    const std::chrono::duration<double> passed = std::chrono::steady_clock::now() - began;
    if (passed.count() >= seconds) return static_cast<double>(done) / passed.count();
  }
}

// A file whose blocks exist, and which is overwritten again and again, bypassing the page cache if possible.
class BareFile {
 public:
  explicit BareFile(const std::filesystem::path& path)
      : name_(path), number_(::open(path.c_str(), O_WRONLY | O_CREAT | O_DSYNC | O_CLOEXEC, 0600)) {
    if (number_ < 0 || bytes_ == nullptr) throw std::system_error(errno, std::generic_category(), name_);
    ::fcntl(number_, F_SETFL, O_DIRECT);
    ::madvise(bytes_.get(), size, MADV_HUGEPAGE);
    std::memset(bytes_.get(), 'x', size);
    append(size);
  }
  BareFile(const BareFile&) = delete;
  ~BareFile() { ::close(number_); }

  void append(std::size_t bytes) {
    constexpr std::size_t block = 4096;
    for (std::size_t left = (bytes + block - 1) / block * block; left > 0;) {
      const ssize_t written = ::pwrite(number_, bytes_.get(), std::min(left, size - end_), static_cast<off_t>(end_));
      if (written <= 0) throw std::system_error(errno, std::generic_category(), name_);
      left -= static_cast<std::size_t>(written);
      end_ = (end_ + static_cast<std::size_t>(written)) % size;
    }
  }

 private:
  static constexpr std::size_t size = 8u << 20;
  const std::string name_;
  const int number_;
  const std::unique_ptr<void, void (*)(void*)> bytes_{std::aligned_alloc(size, size), std::free};
  std::size_t end_ = 0;
};

}  // namespace

double bare_writes(const std::filesystem::path& parent, std::size_t in_flight, std::size_t payload, double seconds) {
  const Folder folder(parent);
  const std::size_t bytes = in_flight * (keel::wire::frame_header_min + payload + keel::wire::frame_checksum_size);
  std::array<BareFile, 3> files{BareFile(folder.path() / "1"), BareFile(folder.path() / "2"),
                                BareFile(folder.path() / "3")};
  const auto write = [&](std::size_t i) { return steps_per_second(seconds, [&] { files[i].append(bytes); }); };
  auto second = std::async(std::launch::async, write, 1);
  auto third = std::async(std::launch::async, write, 2);
  const double first = write(0);
  return (first + second.get() + third.get()) / 3 * static_cast<double>(in_flight);
}

double bare_round_trips(double seconds) {
  using boost::asio::ip::tcp;
  boost::asio::io_context context;
  tcp::acceptor acceptor(context, {boost::asio::ip::address_v4::loopback(), 0});
  std::jthread echo;  // ends when `near` is closed
  tcp::socket near(context);
  near.connect(acceptor.local_endpoint());
  echo = std::jthread([far = acceptor.accept()]() mutable {
    boost::system::error_code closed;
    for (std::array<char, 1> byte{}; far.read_some(boost::asio::buffer(byte), closed) > 0;)
      far.write_some(boost::asio::buffer(byte), closed);
  });
  return steps_per_second(seconds, [&near] {
    std::array<char, 1> byte{};
    near.write_some(boost::asio::buffer(byte));
    near.read_some(boost::asio::buffer(byte));
  });
}

}  // namespace bench
