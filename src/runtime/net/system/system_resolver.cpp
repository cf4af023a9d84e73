#include "runtime/net/system/system_resolver.hpp"

#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <array>
#include <chrono>
#include <condition_variable>
#include <map>
#include <mutex>
#include <system_error>
#include <utility>

#include <fmt/format.h>

#include "runtime/port/thread.hpp"

namespace keel::net {

namespace {

using Clock = std::chrono::steady_clock;

constexpr std::size_t max_lookups = 32;  // at a time; further names are looked up when they are asked for again
constexpr std::size_t max_names = 1024;

}  // namespace

std::optional<std::uint16_t> port_of_service(const std::string& name) {
  servent service{};
  servent* found = nullptr;
  std::array<char, 1024> space{};
  ::getservbyname_r(name.c_str(), "tcp", &service, space.data(), space.size(), &found);
  return found == nullptr ? std::nullopt : std::optional(ntohs(static_cast<std::uint16_t>(found->s_port)));
}

Result<std::vector<std::string>> look_up(const std::string& host) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (const int error = ::getaddrinfo(host.c_str(), nullptr, &hints, &found); error != 0) {
    return fail(ErrorCode::not_found, ::gai_strerror(error));
  }
  const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> owner(found, &::freeaddrinfo);
  std::vector<std::string> numbers;
  for (const addrinfo* each = found; each != nullptr; each = each->ai_next) {
    std::array<char, NI_MAXHOST> number{};
    const int error =
        ::getnameinfo(each->ai_addr, each->ai_addrlen, number.data(), number.size(), nullptr, 0, NI_NUMERICHOST);
    if (error == 0) numbers.emplace_back(number.data());
  }
  if (numbers.empty()) return fail(ErrorCode::not_found, "the name has no addresses");
  return numbers;
}

struct SystemResolver::Shared {
  struct Name {
    std::vector<std::string> addresses;  // numeric, from the last successful lookup
    std::string failure;                 // why the last lookup failed; empty if it did not
    bool being_looked_up = false;
    Clock::time_point asked{};     // when the last lookup began
    Clock::time_point answered{};  // when the last lookup ended; zero: never
  };

  Shared(Lookup how, Duration how_long) : lookup(std::move(how)), fresh(how_long) {}

  // Call with the mutex held.
  Name& refresh(const std::shared_ptr<Shared>& self, const std::string& host) {
    if (names.size() >= max_names) std::erase_if(names, [](const auto& name) { return !name.second.being_looked_up; });
    Name& name = names[host];
    const auto now = Clock::now();
    const bool known = name.answered != Clock::time_point{} && now - name.answered < fresh;
    if (known || name.being_looked_up || lookups >= max_lookups) return name;
    name.asked = now;
    try {
      start_thread([self, host] { self->ask(host); }).detach();
      name.being_looked_up = true;
      ++lookups;
    } catch (const std::system_error& error) {
      name.answered = now;
      name.failure = fmt::format("cannot start a thread: {}", error.what());
    }
    return name;
  }

  // Runs on a separate thread.
  void ask(const std::string& host) {
    const auto answer = lookup(host);
    auto addresses = answer.value_or(std::vector<std::string>());
    std::erase_if(addresses, [](const std::string& each) { return !Address{each}.is_numeric(); });
    const std::lock_guard lock(mutex);
    Name& name = names[host];
    name.being_looked_up = false;
    name.answered = Clock::now();
    name.failure = answer ? (addresses.empty() ? "the name has no addresses" : "") : answer.error().message;
    if (!addresses.empty()) name.addresses = std::move(addresses);
    --lookups;
    answers.notify_all();
  }

  const Lookup lookup;
  const Duration fresh;
  std::mutex mutex;
  std::condition_variable answers;
  std::map<std::string, Name> names;
  std::size_t lookups = 0;  // in progress
};

SystemResolver::SystemResolver(Options options)
    : shared_(std::make_shared<Shared>(options.lookup ? std::move(options.lookup) : look_up, options.fresh)) {}

std::optional<Result<Addresses>> SystemResolver::find(const Address& address) {
  if (address.is_numeric()) return Addresses{address};
  const std::lock_guard lock(shared_->mutex);
  const Shared::Name& name = shared_->refresh(shared_, address.host);
  if (!name.addresses.empty()) {
    Addresses found;
    for (const std::string& host : name.addresses)
      found.push_back({host, address.port});
    return found;
  }
  if (!name.failure.empty()) {
    return fail(ErrorCode::not_found, fmt::format("cannot look up '{}': {}", address.host, name.failure));
  }
  const Duration time = Clock::now() - name.asked;
  if (!name.being_looked_up || time < shared_->fresh) return std::nullopt;
  return fail(ErrorCode::not_found, fmt::format("looking up '{}' has taken {:.1f} s so far: check the name server",
                                                address.host, std::chrono::duration<double>(time).count()));
}

Result<Addresses> SystemResolver::wait_for(const Address& address, Duration longest) {
  if (const auto known = find(address); known && *known) return *known;
  {
    std::unique_lock lock(shared_->mutex);
    shared_->answers.wait_for(lock, longest, [&] { return !shared_->names[address.host].being_looked_up; });
  }
  if (auto found = find(address)) return std::move(*found);
  return fail(ErrorCode::not_found, "the name lookup is still in progress");
}

}  // namespace keel::net
