#include "c/binding_schema.hpp"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "c/arguments.hpp"
#include "c/callbacks.hpp"
#include "c/calls.hpp"
#include "c/errors.hpp"
#include "keel/port/state_machine.hpp"
#include "runtime/machine/cbor_call.hpp"
#include "runtime/machine/schema.hpp"

namespace keel::c {

std::string_view BindingSchema::command_of(std::string_view call) const { return parse_cbor_call(call).name; }

// A sign has one or two words, such as a class and its field.
bool BindingSchema::has_sign(std::string_view call, std::string_view sign) const {
  const std::size_t blank = sign.find(' ');
  return call.contains(sign.substr(0, blank)) &&
         (blank == std::string_view::npos || call.contains(sign.substr(blank + 1)));
}

bool BindingSchema::follow(std::string_view recorded) {
  const std::scoped_lock lock(mutex_);
  if (recorded_ != recorded) has_changed_ = true;
  recorded_ = recorded;
  return true;
}

void BindingSchema::tell_machine() {
  if (!has_changed_) return;
  std::unique_lock lock(mutex_);
  const std::string recorded = recorded_;
  has_changed_ = false;
  lock.unlock();
  bytes_from("use_schema", functions_.use_schema, functions_.user, recorded.data(), recorded.size());
}

extern "C" int keel_command_report_unreadable(const keel_command* command) {
  bool is_taken = false;
  keel_error_free(guarded([&] {
    const auto* const executed = static_cast<const Command*>(required(command, "command").internal);
    is_taken = executed != nullptr && keel::detail::report_unreadable_timer(*executed);
  }));
  return is_taken ? 1 : 0;
}

// SchemaKeeper::record_use, for members that all agree.
extern "C" keel_error* keel_schema_follow(const char* schema, uint32_t version, const char* recorded,
                                          uint32_t used_version, const void* call, size_t size, uint64_t index,
                                          keel_result** result) {
  return guarded([&] {
    using enum SchemaComparison::Scope;
    keel_result*& output = cleared(result, "result");
    keel_machine functions{};
    functions.schema = &required(schema, "schema");
    const std::string before = text_or_empty(recorded);
    const SchemaComparison comparison(schema, before, used_version);
    if (call == nullptr) value_or_refuse(comparison.check(version));

    const std::vector<SchemaLine> triggers = comparison.triggers();
    const std::string_view bytes = bytes_of(call, size, "call");
    const SchemaUse use = call == nullptr ? SchemaUse() : use_by(bytes, BindingSchema(functions), triggers);
    const std::uint32_t wanted = std::max(use.version, parse_cbor_call(bytes).version);
    const std::uint32_t used = std::max(std::min(wanted, version), used_version);
    const bool uses_all = used > used_version || use.part != nullptr || use.may_set_new_timer;
    std::string after = call == nullptr && !before.empty()
                            ? before
                            : comparison.extended(uses_all ? all : any_call, used, Index(index));
    output = Value(std::move(after), {Term(), Index(used)}).give();
    output->is_last =
        call != nullptr && used == version && std::ranges::none_of(triggers, &SchemaLine::is_part) ? 1 : 0;
  });
}

}  // namespace keel::c
