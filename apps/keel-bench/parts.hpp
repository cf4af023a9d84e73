#pragma once

#include <string>
#include <vector>

#include "keel-bench/row.hpp"
#include "keel/base/error.hpp"

namespace bench {

// Parses a line printed by `keel-bench core --json` or a similar benchmark. Errors: `corrupt`.
[[nodiscard]] keel::Result<Row> row_of(const std::string& json_line);
// Runs such a benchmark in a process of `program`. `bench` is its name with flags. Throws std::runtime_error on failure.
[[nodiscard]] std::vector<Row> run_part(const std::string& bench, int runs, const std::string& program);

}  // namespace bench
