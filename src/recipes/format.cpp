#include "recipes/format.hpp"

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/base/try.hpp"
#include "runtime/machine/recipe_marks.hpp"

namespace keel::recipes {
namespace {

Result<void> check_size(std::string_view what, std::string_view bytes, std::size_t limit) {
  if (bytes.size() <= limit) return {};
  return fail(ErrorCode::too_large,
              fmt::format("the {} has {} bytes: at most {} are allowed", what, bytes.size(), limit));
}

bool has_lease(Operation operation) {
  using enum Operation;
  return operation == acquire || operation == renew || operation == take_job || operation == extend_job;
}

std::string encode_marked(const auto& record) {
  std::vector<std::byte> bytes;
  ByteWriter out(bytes);
  out.bytes(as_bytes(recipe_mark));
  write(out, record);
  return std::string(as_text(bytes));
}

template <class Record>
std::optional<Record> decode_marked(std::string_view bytes) {
  if (!has_recipe_mark(bytes)) return std::nullopt;
  ByteReader in(as_bytes(bytes.substr(recipe_mark.size())));
  Record record;
  read(in, record);
  return in.ok() && in.left() == 0 ? std::optional(std::move(record)) : std::nullopt;
}

}  // namespace

Kind kind_of(Operation operation) {
  using enum Operation;
  switch (operation) {
    case get_item:
    case list_items:
    case get_changes:
    case put_item:
    case erase_item: return Kind::map;
    case get_holder:
    case acquire:
    case renew:
    case release: return Kind::lock;
    case get_size:
    case put_job:
    case take_job:
    case acknowledge:
    case retry_job:
    case extend_job: return Kind::queue;
    case get_count:
    case add_count: return Kind::counter;
    case get_index: break;
  }
  return Kind::none;
}

Result<void> check(const Request& request) {
  const Kind kind = kind_of(request.operation);
  if (request.name.empty() && kind != Kind::none)
    return fail(ErrorCode::invalid, "the name of a map, lock, queue or counter must not be empty");
  KEEL_TRY(check_size("name", request.name, RecipeBounds::name_bytes));
  KEEL_TRY(check_size("key", request.key, RecipeBounds::name_bytes));
  KEEL_TRY(check_size(kind == Kind::queue ? "payload" : "value", request.value,
                      kind == Kind::lock ? RecipeBounds::lock_value_bytes : RecipeBounds::value_bytes));
  if (request.if_value) KEEL_TRY(check_size("expected value", *request.if_value, RecipeBounds::value_bytes));
  const bool is_lease = has_lease(request.operation);
  const Milliseconds shortest = is_lease ? shortest_lease : Milliseconds::zero();
  if (request.time >= shortest && request.time <= longest_time) return {};
  const char* const other = kind == Kind::map ? "ttl" : "delay";
  return fail(ErrorCode::invalid, fmt::format("invalid {} of {} ms: expected {} ms to 100 years",
                                              is_lease ? "lease" : other, request.time.count(), shortest.count()));
}

std::string encode(const Request& request) { return encode_marked(request); }
std::string encode(const Answer& answer) { return encode_marked(answer); }

std::optional<Request> decode_request(std::string_view bytes) {
  auto request = decode_marked<Request>(bytes);
  return request && check(*request) ? std::move(request) : std::nullopt;
}

std::optional<Answer> decode_answer(std::string_view bytes) { return decode_marked<Answer>(bytes); }

}  // namespace keel::recipes
