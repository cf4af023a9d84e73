// libraft runs with its own log and TCP transport for libuv. That log writes with O_DSYNC, so it is as durable as
// Keel's. Each command is one call, as with Keel. The calls come from the library's thread, which is the only one that
// may use it, and the state is only the last command: both save libraft work that Keel has.
#include "keel-bench/libraft_member.hpp"

#include <stdexcept>

#ifdef KEEL_BENCH_LIBRAFT
#include <unistd.h>
#include <uv.h>

#include <array>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>

extern "C" {
#include <raft.h>
#include <raft/uv.h>
}

#include "keel-bench/machine.hpp"
#include "keel-bench/member_load.hpp"
#include "keel-bench/sustained_lines.hpp"

namespace bench::sustained {
namespace {

// The library frees the copy.
raft_buffer buffer_of(std::string_view bytes) {
  void* const copy = raft_malloc(bytes.size());
  if (copy == nullptr) std::abort();
  return {std::memcpy(copy, bytes.data(), bytes.size()), bytes.size()};
}

// Only releases after 0.15 have this field.
void set_version(auto& transport) {
  if constexpr (requires { transport.version; }) transport.version = 1;
}

// Lives until the process ends, so it closes nothing.
class LibraftMember {
 public:
  explicit LibraftMember(const Seat& seat) {
    const auto address_of = [&](raft_id id) { return loopback_address(seat.ports.at(id - 1)); };
    std::filesystem::create_directories(seat.data);
    define_machine();
    set_version(transport_);
    require(raft_uv_tcp_init(&transport_, loop_));
    require(raft_uv_init(&io_, loop_, seat.data.c_str(), &transport_));
    raft_uv_set_connect_retry_delay(&io_, 50);  // so that all members are there when the load begins
    require(raft_init(&raft_, &io_, &machine_, seat.id, address_of(seat.id).c_str()));
    raft_configuration members{};
    raft_configuration_init(&members);
    for (raft_id id = 1; id <= seat.ports.size(); ++id)
      require(raft_configuration_add(&members, id, address_of(id).c_str(), RAFT_VOTER));
    require(raft_bootstrap(&raft_, &members));
    raft_configuration_close(&members);
    raft_set_pre_vote(&raft_, true);
    // By default it would save after 1,024 entries, and send snapshots to a follower that lags by milliseconds.
    constexpr unsigned commands_in_64_mib = (64u << 20) / 256;
    raft_set_snapshot_threshold(&raft_, commands_in_64_mib);
    raft_set_snapshot_trailing(&raft_, commands_in_64_mib / 8);
    require(raft_start(&raft_));
  }
  LibraftMember(const LibraftMember&) = delete;
  LibraftMember& operator=(const LibraftMember&) = delete;

  void serve() {
    if (uv_poll_init(loop_, &input_, STDIN_FILENO) != 0) throw std::runtime_error("a member's input must be a pipe");
    uv_prepare_init(loop_, &before_sleep_);
    uv_timer_init(loop_, &pace_);
    input_.data = before_sleep_.data = this;
    uv_poll_start(&input_, UV_READABLE, [](uv_poll_t* input, int, int) { owner_of(input).read_line(); });
    uv_prepare_start(&before_sleep_, [](uv_prepare_t* handle) {
      owner_of(handle).note_role();
      owner_of(handle).continue_load();
    });
    uv_run(loop_, UV_RUN_DEFAULT);
  }

 private:
  struct Call {
    struct raft_apply request;
    LoadMeter* meter;
    LoadMeter::Ticket ticket;
  };

  static LibraftMember& owner_of(auto* handle) { return *static_cast<LibraftMember*>(handle->data); }

  void require(int status) {
    if (status != 0)
      throw std::runtime_error(fmt::format("cannot start libraft: {}. {}", raft_strerror(status), raft_errmsg(&raft_)));
  }

  void define_machine() {
    machine_.version = 1;
    machine_.data = this;
    machine_.apply = [](raft_fsm* machine, const raft_buffer* command, void** result) {
      owner_of(machine).state_.assign(static_cast<const char*>(command->base), command->len);
      *result = nullptr;
      return 0;
    };
    machine_.snapshot = [](raft_fsm* machine, raft_buffer** buffers, unsigned* count) -> int {
      *buffers = static_cast<raft_buffer*>(raft_malloc(sizeof(raft_buffer)));
      if (*buffers == nullptr) return RAFT_NOMEM;
      **buffers = buffer_of(owner_of(machine).state_);
      *count = 1;
      ++owner_of(machine).status_.snapshots;
      return 0;
    };
    machine_.restore = [](raft_fsm* machine, raft_buffer* snapshot) {
      owner_of(machine).state_.assign(static_cast<const char*>(snapshot->base), snapshot->len);
      raft_free(snapshot->base);
      return 0;
    };
  }

  // The parent writes one short line at once, and waits for its answer.
  void read_line() {
    std::array<char, 512> bytes{};
    const ssize_t size = read(STDIN_FILENO, bytes.data(), bytes.size());
    if (size <= 0) std::_Exit(0);
    const std::string line(bytes.data(), static_cast<std::size_t>(size));
    if (line.starts_with("load")) return begin_load(parse_line<LoadPlan>(line));
    status_.written_bytes = static_cast<double>(written_bytes());
    status_.cpu_seconds = own_cpu();
    tell_parent(line_of("status", status_));
  }

  void note_role() {
    const bool has_led = std::exchange(status_.leads, raft_state(&raft_) == RAFT_LEADER);
    if (has_led || !status_.leads) return;
    ++status_.unplanned_elections;
    tell_parent("leader\n");
  }

  void begin_load(const LoadPlan& plan) {
    command_.assign((plan.command_bytes + 7) / 8 * 8, 'x');  // its log needs multiples of eight bytes
    meter_.emplace(plan, std::chrono::steady_clock::now());
    uv_timer_start(&pace_, [](uv_timer_t*) {}, 1, 1);
  }

  // libraft does not forward commands, so a load ends with the leadership. All calls have been answered by then.
  void continue_load() {
    if (!meter_) return;
    const auto now = std::chrono::steady_clock::now();
    for (const LoadMeter::Ticket& ticket : meter_->take_due(now))
      submit(ticket);
    if (status_.leads && !meter_->is_over(now)) return;
    tell_parent(line_of("load", meter_->figures(now)));
    meter_.reset();
    uv_timer_stop(&pace_);
  }

  void submit(const LoadMeter::Ticket& ticket) {
    auto* const call = new Call{.request = {}, .meter = &*meter_, .ticket = ticket};
    call->request.data = call;
    const raft_buffer command = buffer_of(command_);
    if (const int status = raft_apply(&raft_, &call->request, &command, 1, finish); status != 0) {
      raft_free(command.base);
      finish(&call->request, status, nullptr);
    }
  }

  static void finish(struct raft_apply* request, int status, void* /*result*/) {
    const std::unique_ptr<Call> call(static_cast<Call*>(request->data));
    if (status != 0) return call->meter->fail(call->ticket, raft_strerror(status));
    call->meter->succeed(call->ticket, std::chrono::steady_clock::now());
  }

  uv_loop_t* loop_ = uv_default_loop();
  uv_poll_t input_{};
  uv_prepare_t before_sleep_{};
  uv_timer_t pace_{};  // only wakes the loop
  raft_uv_transport transport_{};
  raft_io io_{};
  raft_fsm machine_{};
  struct ::raft raft_ = {};
  std::string state_;
  std::string command_;
  MemberStatus status_;
  std::optional<LoadMeter> meter_;
};

}  // namespace

bool built_with_libraft() { return true; }

void run_libraft_member(const Seat& seat) {
  std::signal(SIGPIPE, SIG_IGN);  // libuv would get it when a peer ends
  LibraftMember(seat).serve();
  std::_Exit(0);
}

}  // namespace bench::sustained
#else
namespace bench::sustained {

bool built_with_libraft() { return false; }

void run_libraft_member(const Seat& /*seat*/) { throw std::runtime_error("built without libraft"); }

}  // namespace bench::sustained
#endif
