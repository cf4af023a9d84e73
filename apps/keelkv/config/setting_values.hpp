// Reads and shows the values of settings, for the rows of the settings table. See Setting::set for the errors.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "keelkv/config/settings.hpp"

namespace keelkv::setting_values {

using Apply = decltype(Setting::set);
using Show = decltype(Setting::get);

// Kinds of values that several settings have.
Apply duration_between(Duration KvSettings::* field, Duration least, Duration most);
Show shown_duration(Duration KvSettings::* field);
Apply size_between(std::uint64_t KvSettings::* field, std::uint64_t least, std::uint64_t most);
Show shown_size(std::uint64_t KvSettings::* field);
Apply number_between(std::uint64_t KvSettings::* field, std::uint64_t least, std::uint64_t most);
Show shown_number(std::uint64_t KvSettings::* field);
Apply yes_or_no(bool KvSettings::* field);
Show shown_yes_or_no(bool KvSettings::* field);
Apply members_in(std::vector<Member> KvSettings::* field);
Apply file_name(std::string KvSettings::* field);  // may be empty
Apply text_up_to(std::string KvSettings::* field, std::size_t most);

// Functions that each read or show one particular setting.
Result<void> set_id(KvSettings& settings, std::string_view text);
Result<void> set_data(KvSettings& settings, std::string_view text);
Result<void> set_timeout(KvSettings& settings, std::string_view text);
Result<void> set_start(KvSettings& settings, std::string_view text);
std::string show_start(const KvSettings& settings);
Result<void> set_tls_mode(KvSettings& settings, std::string_view text);
std::string show_tls_mode(const KvSettings& settings);
Result<void> set_forget(KvSettings& settings, std::string_view list);
std::string show_forget(const KvSettings& settings);
Result<void> set_join(KvSettings& settings, std::string_view list);
std::string show_join(const KvSettings& settings);
Result<void> set_listen(KvSettings& settings, std::string_view text);
Result<void> set_bind(KvSettings& settings, std::string_view text);
Result<void> set_own_address(KvSettings& settings, std::string_view text);
Result<void> set_advertise(KvSettings& settings, std::string_view text);
Result<void> set_admin(KvSettings& settings, std::string_view text);
Result<void> set_on_follower(KvSettings& settings, std::string_view text);
Result<void> set_outage_errors(KvSettings& settings, std::string_view text);
std::string shown_outage_errors(const KvSettings& settings);
Result<void> set_password(KvSettings& settings, std::string_view text);
Result<void> set_maxmemory(KvSettings& settings, std::string_view text);
Result<void> set_log_level(KvSettings& settings, std::string_view text);

}  // namespace keelkv::setting_values
