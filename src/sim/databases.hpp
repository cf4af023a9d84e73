// How a program gives the simulator the stores that keel::sim does not link.
#pragma once

#include <filesystem>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "keel/storage/database_store.hpp"

namespace keel::sim {

// The state of the simulator's own machine, as a command sees it in any store.
class KeyValues {
 public:
  virtual ~KeyValues() = default;
  // Empty if the key has no value.
  [[nodiscard]] virtual std::string get(std::string_view key) = 0;
  virtual void put(std::string_view key, std::string_view value) = 0;
};

using ExecuteOnKeys = std::function<Reply(KeyValues&, const Command&)>;

// Makes a store that keeps all its files in this existing directory, and passes each command to `execute`. Its files
// must not change between two calls of the store, because the simulator copies them while the store is open.
using MakeDatabase =
    std::function<std::unique_ptr<DatabaseStore>(const std::filesystem::path& directory, ExecuteOnKeys execute)>;

// A factory is empty if the program lacks its store.
struct Databases {
  MakeDatabase sqlite;
  MakeDatabase rocksdb;
};

}  // namespace keel::sim
