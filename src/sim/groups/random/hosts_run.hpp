// keel-sim's profile `hosts`. A run draws each step from the state that it finds, so it has no Schedule.
//
// About half of the seeds have ranges and machines on disk, and about half have placement. No write or timer may be
// lost or repeated, replicas and consumers must agree, every change must end or be cancelled, elections and moves must
// stop, and disk use must follow the state.
#pragma once

#include "keel/sim/random_run.hpp"

namespace keel::sim {

inline constexpr Profile hosts_profile{
    "hosts", "whole hosts with groups, ranges and placement; damaged and full disks, lost files, abandoned changes"};

// Of the options, only `sink`, `tail` and `reads` count. Needs a Keel that is built with KEEL_WITH_ASIO.
[[nodiscard]] RunReport run_hosts(std::uint64_t seed, const RunOptions& options = {});
// The counters that must be above zero after this many seeds of the profile `hosts`.
[[nodiscard]] std::vector<std::string> hosts_must_reach(std::uint64_t seeds);

}  // namespace keel::sim
