#include "c/binding_schema.hpp"

#include "c/callbacks.hpp"
#include "runtime/machine/cbor_call.hpp"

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

}  // namespace keel::c
