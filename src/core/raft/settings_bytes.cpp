#include "core/raft/settings_bytes.hpp"

#include <type_traits>

namespace keel {

void write(ByteWriter& out, const ClusterSettings& settings) {
  for_each_setting(settings, no_options, [&](const char*, const auto& field, const auto&) {
    out.put(static_cast<std::uint8_t>(field.has_value()));
    if (field) out.put(number_of(*field));
  });
}

ClusterSettings read_settings(ByteReader& in) {
  ClusterSettings settings;
  for_each_setting(settings, no_options, [&](const char*, auto& field, const auto&) {
    using Value = std::remove_reference_t<decltype(*field)>;
    if (!in.flag()) return;
    const auto number = in.take<std::uint64_t>();
    if constexpr (std::is_same_v<Value, bool>) {
      in.require(number <= 1);
      field = number == 1;
    } else if constexpr (std::is_same_v<Value, Duration>) {
      field = Duration(static_cast<Duration::rep>(number));
    } else {
      field = number;
    }
  });
  return settings;
}

}  // namespace keel
