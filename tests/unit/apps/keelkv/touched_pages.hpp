#pragma once

#include <sys/mman.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace keelkv {

// Measures work without a clock: counts how many of the watched pages of memory a function reads or writes. The pages
// are protected, and each is opened at its first fault. The function must make no system call that uses the heap.
class TouchedPages {
 public:
  static constexpr std::size_t page_bytes = 4096;

  void watch(const void* object) {
    char* const byte = const_cast<char*>(static_cast<const char*>(object));
    pages_.push_back(page_of(byte));
  }

  template <class Run>
  std::size_t count(Run run) {
    if (runs_.empty()) find_runs();
    struct sigaction counting = {};
    struct sigaction usual = {};
    counting.sa_sigaction = open_page;
    counting.sa_flags = SA_SIGINFO;
    ::sigaction(SIGSEGV, &counting, &usual);
    protect(PROT_NONE);
    const std::size_t before = faults;
    run();
    const std::size_t touched = faults - before;
    protect(PROT_READ | PROT_WRITE);
    ::sigaction(SIGSEGV, &usual, nullptr);
    return touched;
  }

 private:
  struct Pages {
    char* first;
    std::size_t bytes;
  };

  static char* page_of(char* byte) { return byte - reinterpret_cast<std::uintptr_t>(byte) % page_bytes; }

  // A real crash happens again, and then ends the process.
  static void open_page(int, siginfo_t* fault, void*) {
    ++faults;
    if (::mprotect(page_of(static_cast<char*>(fault->si_addr)), page_bytes, PROT_READ | PROT_WRITE) != 0)
      std::signal(SIGSEGV, SIG_DFL);
  }

  void find_runs() {
    std::ranges::sort(pages_);
    pages_.erase(std::unique(pages_.begin(), pages_.end()), pages_.end());
    for (char* const page : pages_) {
      if (runs_.empty() || runs_.back().first + runs_.back().bytes != page) runs_.push_back({page, 0});
      runs_.back().bytes += page_bytes;
    }
  }

  void protect(int rights) {
    for (const Pages& pages : runs_)
      ::mprotect(pages.first, pages.bytes, rights);
  }

  static inline std::atomic<std::size_t> faults = 0;
  std::vector<char*> pages_;
  std::vector<Pages> runs_;
};

}  // namespace keelkv
