#include "keel/typed/schema.hpp"

#include <algorithm>
#include <cctype>
#include <functional>
#include <limits>
#include <vector>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/wire/checksum.hpp"

namespace keel::detail {
namespace {

std::string escaped_word(std::string_view text, std::string_view reserved) {
  std::string word;
  for (const char letter : text)
    word += reserved.contains(letter) ? fmt::format("%{:02x}", static_cast<int>(letter)) : std::string(1, letter);
  return word;
}

// An enumerator such as `count` moves whenever another one is added.
bool may_count_enumerators(std::string_view name) {
  std::string lower;
  for (const char letter : name)
    lower += static_cast<char>(std::tolower(static_cast<unsigned char>(letter)));
  if (lower.starts_with('k') || lower.starts_with('_')) lower.erase(0, 1);
  for (const std::string_view word : {"count", "max", "last", "size", "num", "end"}) {
    if (lower.starts_with(word) || lower.ends_with(fmt::format("_{}", word))) return true;
  }
  return false;
}

}  // namespace

// A command whose name does not fit into a line is treated like the state: any call may use it.
SchemaValue::SchemaValue(std::string_view command, std::uint32_t since)
    : name_(command.empty() ? "State" : escaped_word(command, command == "State" ? "S" : "\t\n%.[|:*")),
      command_(command.find_first_of("\t\n") == std::string_view::npos ? command : ""),
      since_(since) {}

SchemaValue& SchemaValue::add(const std::string& suffix) {
  SchemaValue& part = parts_.emplace_back(command_, since_);
  part.name_ = name_ + suffix;
  return part;
}

// Each version counts its own fields, so a new field renames no other.
SchemaValue& SchemaValue::add_field(const void* place, std::uint32_t since) {
  since = std::max(since, since_);
  const std::size_t number = ++field_counts_[since];
  std::size_t older = 0;
  for (const auto& [version, count] : field_counts_)
    older += version < since ? count : 0;
  SchemaValue& field = add(since == since_ ? fmt::format(".{}", number) : fmt::format(".v{}_{}", since, number));
  field.since_ = since;
  field.place_ = place;
  if (since != since_) field.details_ = fmt::format(" after={}", older);
  return field;
}

SchemaValue& SchemaValue::add_element() { return add("[]"); }

SchemaValue& SchemaValue::add_alternative(std::string sign) {
  SchemaValue& alternative = add(fmt::format("|{}", parts_.size()));
  alternative.sign_ = std::move(sign);
  return alternative;
}

void SchemaValue::set_title(std::string_view type_name) {
  constexpr std::size_t max_size = 120;
  title_ = type_name;
  for (const std::string_view noise : {"{anonymous}::", "(anonymous namespace)::", "__cxx11::"}) {
    for (std::size_t place = 0; (place = title_.find(noise)) != std::string::npos;)
      title_.erase(place, noise.size());
  }
  if (title_.size() > max_size) title_.replace(max_size, std::string::npos, "...");
}

void SchemaValue::set_label(std::string_view label) { label_ = escaped_word(label, "\t\n *"); }

// GCC ends the name with "Pay::from)]", and Clang with "value.from]".
void SchemaValue::set_member_names(const std::vector<const char*>& functions) {
  auto field = parts_.begin();
  for (std::size_t position = 0; position < std::min(functions.size(), parts_.size()); ++position, ++field) {
    std::string_view name = functions[position];
    name = name.substr(0, name.find_last_not_of(")]") + 1);
    field->member_ = name.substr(name.find_last_of(":.") + 1);
  }
}

void SchemaValue::set_default(std::string_view bytes) {
  if (!details_.empty()) details_ += fmt::format(" default={:x}", wire::checksum_of(as_bytes(bytes)) >> 32);
}

// GCC and Clang end the name with "Colour::red]", or with "(Colour)7]" for a number that has no enumerator.
void SchemaValue::add_enumerator(std::string_view function, std::size_t number) {
  function.remove_suffix(1);
  const std::string_view name = function.substr(function.find_last_of(":) ") + 1);
  if (name.empty() || name[0] < 'A' || may_count_enumerators(name)) return;
  enumerators_ += fmt::format("part\t{0}::{1}\t{2}\t{3}\t{0}\t\t\n", name_, name, number, since_);
}

std::uint32_t SchemaValue::newest_version() const {
  const bool is_incomplete = type_ == "*" || hidden_ > HiddenFields::repeated_locals;
  std::uint32_t newest = is_incomplete ? std::numeric_limits<std::uint32_t>::max() : since_;
  for (const SchemaValue& part : parts_)
    newest = std::max(newest, part.newest_version());
  return newest;
}

// Without what later releases may add.
std::string SchemaValue::shape() const {
  std::string text = type_ + "(";
  for (const SchemaValue& part : parts_) {
    if (part.since_ == since_ && part.sign_.empty()) text += part.shape();
  }
  return text + ")";
}

// Only fields of one shape can change places unnoticed, so the others may be declared in any order.
std::map<const SchemaValue*, std::size_t> SchemaValue::ranks_of_fields() const {
  std::map<std::pair<std::uint32_t, std::string>, std::multimap<const void*, const SchemaValue*>> rivals;
  for (const SchemaValue& field : parts_) {
    if (field.place_ != nullptr) rivals[{field.since_, field.shape()}].emplace(field.place_, &field);
  }
  std::map<const SchemaValue*, std::size_t> ranks;
  for (auto& [kind, fields] : rivals) {
    if (fields.size() == 1) continue;
    std::size_t rank = 0;
    for (const auto& [place, field] : fields)
      ranks[field] = ++rank;
  }
  return ranks;
}

// Labels, ranks and enumerators do not change the bytes, so no call waits for them. A release may also lack them.
// `rank` is 0 for a field without a rival. An alternative in the state has no sign, because any call may store it.
void SchemaValue::write(std::string& text, const SchemaValue* owner, std::size_t rank) const {
  const auto note = [&](std::string_view kind, const std::string& words) {
    text += fmt::format("{0}\t{1}\t{2}\t{3}\t{1}\t\t\n", kind, name_, words, since_);
  };
  const bool is_optional = owner == nullptr || !sign_.empty();
  text += fmt::format("{}\t{}\t{}{}\t{}\t{}\t{}\t{}\n", is_optional ? "part" : "required", name_, type_, details_,
                      since_, owner == nullptr ? "" : owner->name_, command_, command_.empty() ? "" : sign_);
  label_.empty() ? note("spare", "name=*") : note("part", "name=" + label_);
  note(rank != 0 && label_.empty() ? "part" : "spare", rank == 0 ? "member=*" : fmt::format("member={}", rank));
  text += fmt::format("{}spare\t{}::*\t*\t1\t\t\t\n", enumerators_, name_);
  // Like an enumerator, a member may get another name, but its name must not go to a rival.
  if (rank != 0 && !member_.empty()) {
    text += fmt::format("part\t{0}::{1}\t{2}\t{3}\t{0}\t\t\n", owner->name_, member_,
                        name_.substr(owner->name_.size() + 1), since_);
  }
  if (!title_.empty()) note("title", title_);
  write_doubts(text);
  auto ranks = ranks_of_fields();
  for (const SchemaValue& part : parts_)
    part.write(text, this, ranks[&part]);
}

// Where the record of an earlier release may have more fields of this struct, or fewer.
void SchemaValue::write_doubts(std::string& text) const {
  const auto note = [&](std::string_view kind, const std::string& name, std::string_view words, std::uint32_t since) {
    text += fmt::format("{}\t{}\t{}\t{}\t{}\t\t\n", kind, name, words, since, name_);
  };
  if (hidden_ == HiddenFields::any) note("open", name_, "*", since_);
  const SchemaValue* first_unsure = nullptr;
  std::size_t position = 0;
  for (const SchemaValue& field : parts_) {
    if (hidden_ == HiddenFields::repeated_members) note("open", name_, field.type_, since_);
    if (hidden_ == HiddenFields::repeated_locals) note("local", name_, field.type_, since_);
    if (first_unsure_.contains(position++)) first_unsure = &field;
    if (first_unsure != nullptr) note("unsure", field.name_, first_unsure->name_, first_unsure->since_);
  }
}

void SchemaValue::write_warnings(std::string& text, std::uint32_t newest) const {
  const auto warn = [&](const std::string& sentence) {
    text += fmt::format("warning\t\t{}\t1\t\t{}\t\n", sentence, command_);
  };
  if (skips_member_) {
    warn(
        fmt::format("the serialize function of {} leaves out a member, whose value is lost at a restart or on its way "
                    "to another node. Pass it to the archive, with keel::since if the cluster has data already. If it "
                    "is a cache, pass keel::not_stored(member)",
                    title_));
  }
  for (const SchemaValue& part : parts_) {
    if (part.since_ > std::max(since_, newest)) {
      warn(
          fmt::format("{0} has a field with keel::since({1}, ...), which cannot be used: raise the version in TypedApi "
                      "to {1}",
                      title_, part.since_));
    }
    part.write_warnings(text, newest);
  }
}

void SchemaValue::write_seen_version(std::string& text, std::uint32_t version, bool sets_timers) const {
  if (version > since_ || sets_timers)
    text += fmt::format("sees\t\t{}\t{}\t\t{}\t\n", sets_timers ? "timers" : "", version, command_);
}

void SchemaValue::write_exception(std::string& text, std::string_view name) {
  text += fmt::format("exception\t{}\t\t1\t\t\t\n", name);
}

}  // namespace keel::detail
