#pragma once

#include <chrono>
#include <filesystem>
#include <string>

namespace train {

// Each of these starts three servers on free ports of 127.0.0.1, with their data in `folder`. It runs a few loads of
// `duration` each, and stops the servers. Errors are exceptions.
void train_replicas(const std::filesystem::path& folder, std::chrono::milliseconds duration, bool has_sessions);
void train_hosts(const std::filesystem::path& folder, std::chrono::milliseconds duration);
void train_keelkv(const std::filesystem::path& folder, std::chrono::milliseconds duration, const std::string& program);

}  // namespace train
