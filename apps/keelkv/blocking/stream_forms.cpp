// How XREAD and XREADGROUP wait.
#include <algorithm>

#include "keelkv/commands/blocking_form.hpp"
#include "keelkv/commands/typed_values.hpp"
#include "keelkv/streams/consumer_groups.hpp"
#include "keelkv/streams/stream_reads.hpp"
#include "keelkv/streams/stream_syntax.hpp"

namespace keelkv {
namespace {

// A group read of a consumer's own pending entries is always answered at once.
std::optional<WaitPlan> plan_stream_read(Args args) {
  const auto request = streams::parse_read(args);
  if (!request || !request->timeout) return std::nullopt;
  if (request->group && std::ranges::any_of(request->ids, [](std::string_view id) { return id != ">"; }))
    return std::nullopt;
  return WaitPlan{.first_key = args.size() - 2 * request->keys.size(),
                  .keys = request->keys.size(),
                  .timeout = std::chrono::milliseconds(*request->timeout),
                  .line = request->group ? "group " + std::string(*request->group) : "stream"};
}

// Expects the requests ahead to ask for as many entries as this one.
Finding look_for_entries(KvView& view, Args args, const WaitPlan& plan, std::size_t key, std::size_t ahead) {
  streams::ReadRequest request = *streams::parse_read(args);
  request.keys = args.subspan(key, 1);
  request.ids = args.subspan(key + plan.keys, 1);
  const streams::Readiness readiness = streams::readiness_of(view, request);
  if (readiness != streams::Readiness::answer)
    return readiness == streams::Readiness::new_consumer ? Finding::only_if_new : Finding::nothing;
  const KvView::Entry* const entry = view.find(args[key]);
  const StreamValue* const stream = value_of<StreamValue>(entry);
  if (!request.group) return entry != nullptr && stream == nullptr ? Finding::only_if_new : Finding::something;
  const StreamGroup* const group = streams::find_group(entry, *request.group);
  if (group == nullptr) return Finding::something;
  const std::size_t each = std::min(request.count, streams::max_deliveries);
  if (stream->count_after(group->progress.last_delivered) > ahead * each) return Finding::something;
  return group->consumers.find(request.consumer) == nullptr ? Finding::only_if_new : Finding::nothing;
}

void pin_last_ids(KvView& view, const WaitPlan& plan, std::vector<std::string>& args) {
  for (std::size_t key = plan.first_key; key < plan.first_key + plan.keys; ++key) {
    std::string& id = args[key + plan.keys];
    if (id == "$") id = streams::id_text(streams::last_id_of(view, args[key]));
  }
}

}  // namespace

const BlockingForm stream_read_form{.plan = plan_stream_read, .look = look_for_entries, .pin = pin_last_ids};

}  // namespace keelkv
