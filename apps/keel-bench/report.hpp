#pragma once

#include <filesystem>
#include <string>

#include "keel-bench/machine.hpp"
#include "keel-bench/row.hpp"

namespace bench {

// The report as a text table, as JSON, and as a self-contained SVG file.
[[nodiscard]] std::string as_table(const Report& report, const Machine& machine);
[[nodiscard]] std::string as_json(const Report& report, const Machine& machine);
[[nodiscard]] std::string as_picture(const Report& report, const Machine& machine);
// Prints the table or the JSON, and writes bench.json and bench.svg unless `folder` is empty. False if that fails.
[[nodiscard]] bool show(const Report& report, const Machine& machine, bool is_json,
                        const std::filesystem::path& folder);

// Formats a number like "123,456", or with one decimal place if it is below 100.
[[nodiscard]] std::string grouped(double value);
// The machine's hardware, kernel and load before the benchmark, in one line.
[[nodiscard]] std::string in_words(const Machine& machine);

}  // namespace bench
