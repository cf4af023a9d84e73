#include "stores/storage/disk/write_ring.hpp"

#include <poll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/utsname.h>

#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <utility>

namespace keel {
namespace {

// Older kernels let the submitting thread wait while the file system is frozen, as during a backup of the volume.
bool kernel_never_blocks() {
  utsname system{};
  std::pair version{0, 0};
  return ::uname(&system) == 0 && std::sscanf(system.release, "%d.%d", &version.first, &version.second) == 2 &&
         version >= std::pair{6, 12};
}

// A seccomp filter may kill the process for trying, and io_uring would bypass its rules for writes.
bool may_use_io_uring() {
  return std::getenv("KEEL_NO_IO_URING") == nullptr && ::prctl(PR_GET_SECCOMP, 0, 0, 0, 0) == 0 &&
         kernel_never_blocks();
}

}  // namespace

std::unique_ptr<WriteRing> WriteRing::open() {
  if (!may_use_io_uring()) return nullptr;
  io_uring_params layout{};
  const auto number = static_cast<int>(::syscall(SYS_io_uring_setup, 1, &layout));
  if (number < 0) return nullptr;
  std::unique_ptr<WriteRing> ring(new WriteRing(number, layout));
  if (ring->queues_.empty() || ring->request_.empty()) return nullptr;
  ring->word(layout.sq_off.array) = 0;  // the queue's only slot always names the only request
  return ring;
}

WriteRing::WriteRing(int number, const io_uring_params& layout)
    : descriptor_(number),
      layout_(layout),
      queues_(map(std::max(layout.sq_off.array + layout.sq_entries * sizeof(std::uint32_t),
                           layout.cq_off.cqes + layout.cq_entries * sizeof(io_uring_cqe)),
                  IORING_OFF_SQ_RING)),
      request_(map(sizeof(io_uring_sqe), IORING_OFF_SQES)) {}

WriteRing::~WriteRing() {
  for (const std::span<std::byte> shared : {queues_, request_}) {
    if (!shared.empty()) ::munmap(shared.data(), shared.size());
  }
}

std::span<std::byte> WriteRing::map(std::size_t size, std::uint64_t what) const {
  void* const at = ::mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_SHARED, descriptor(), static_cast<off_t>(what));
  if (at == MAP_FAILED) return {};
  return {static_cast<std::byte*>(at), size};
}

std::atomic_ref<std::uint32_t> WriteRing::word(std::uint32_t offset) const {
  return std::atomic_ref(*reinterpret_cast<std::uint32_t*>(queues_.data() + offset));
}

bool WriteRing::submit(int file, ByteView bytes, std::uint64_t offset) {
  io_uring_sqe request{};
  request.opcode = IORING_OP_WRITE;
  request.fd = file;
  request.off = offset;
  request.addr = reinterpret_cast<std::uintptr_t>(bytes.data());
  request.len = static_cast<std::uint32_t>(bytes.size());
  request.rw_flags = RWF_DSYNC;
  std::memcpy(request_.data(), &request, sizeof(request));
  ++word(layout_.sq_off.tail);
  if (::syscall(SYS_io_uring_enter, descriptor(), 1, 0, 0, nullptr, 0) == 1) return true;
  --word(layout_.sq_off.tail);
  return false;
}

std::optional<int> WriteRing::take_result() {
  const std::uint32_t head = word(layout_.cq_off.head);
  if (head == word(layout_.cq_off.tail)) return std::nullopt;
  const auto* const results = reinterpret_cast<const io_uring_cqe*>(queues_.data() + layout_.cq_off.cqes);
  const int result = results[head % layout_.cq_entries].res;
  ++word(layout_.cq_off.head);
  return result;
}

int WriteRing::wait_for_result() {
  while (true) {
    if (const auto result = take_result()) return *result;
    pollfd readable{descriptor(), POLLIN, 0};
    ::poll(&readable, 1, -1);
  }
}

}  // namespace keel
