// The commands and queries of the lock service, which its servers and clients share.
#pragma once

#include <keel/typed.hpp>

struct Acquire {
  std::string name, owner;
  int seconds = 0;
};

struct Release {
  std::string name, owner;
};

struct Show {
  std::string name;
};

// clang-format off
using LockApi = keel::TypedApi<keel::CerealCodec, 1,
    keel::TypedCommand<"acquire", Acquire, std::string>,
    keel::TypedCommand<"release", Release, std::string>,
    keel::TypedQuery<"show", Show, std::string>>;
// clang-format on
