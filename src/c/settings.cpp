// Changes of the settings that all members share.
#include <fmt/format.h>

#include "c/attempts.hpp"
#include "core/base/text.hpp"
#include "server/admin/configuration_text.hpp"

namespace keel::c {
namespace {

// A ClusterChange replaces all settings. So it is made of the current ones, and again if somebody else came first.
class SettingsChange final : public Attempts {
 public:
  using Edit = std::function<Result<ClusterChange>(const ClusterSettings& current)>;

  SettingsChange(Replica& replica, Edit edit, Duration timeout, Completion<Value> done)
      : Attempts(replica, timeout, std::move(done)), edit_(std::move(edit)) {}

 private:
  // Without the read, a member that lags could take old settings for the current ones.
  void attempt() override {
    host().group().calls().read({.timeout = time_left()}, [this, self = shared_from_this()](Result<ReadPoint> read) {
      read ? propose() : finish(std::unexpected(std::move(read).error()));
    });
  }

  void propose() {
    const Raft& raft = host().group().node().raft();
    const Configurations& known = raft.configurations();
    if (known.current_index() > raft.commit()) return repeat_or({ErrorCode::conflict, "another change is in progress"});
    auto change = edit_(known.current()->settings);
    if (!change) return finish(std::unexpected(std::move(change).error()));
    if (is_in_force(*change, *known.current())) return succeed(known.changed_at());
    if (change->settings == known.current()->settings) change->settings.reset();  // only the format level changes
    const ChangeOptions how{.expected = known.changed_at(), .cluster = std::move(*change), .timeout = time_left()};
    host().group().calls().change_members({}, how, [this, self = shared_from_this()](Result<Index> changed) {
      if (changed) return succeed(*changed);
      if (changed.error().code == ErrorCode::conflict) return repeat_or(std::move(changed).error());
      finish(std::unexpected(std::move(changed).error()));
    });
  }

  void succeed(Index index) { finish(Value({}, {.term = Term(), .index = index})); }

  const Edit edit_;
};

void change_shared_settings(keel_replica& handle, const keel_pair* settings, std::size_t count,
                            const keel_call_options* options, Completion<Value> done) {
  std::string text;
  for (const auto& [name, value] : pairs_of(settings, count, "settings")) {
    if ((name + value).find_first_of(",=\n") != std::string::npos)
      refuse(ErrorCode::invalid, fmt::format("invalid setting '{}': expected one name and one value", excerpt(name)));
    text += fmt::format("{}={},", name, value);
  }
  (void)value_or_refuse(change_settings({}, text));  // a mistake should not wait for a leader
  const Duration timeout = timeout_of(options, ChangeOptions().timeout);
  const auto edit = [text](const ClusterSettings& current) { return change_settings(current, text); };
  std::make_shared<SettingsChange>(handle.owner->replica(), edit, timeout, std::move(done))->start();
}

}  // namespace

void share_lease(Replica& replica, Duration lease) {
  const auto edit = [&log = host_of(replica).log(), lease](ClusterSettings settings) -> Result<ClusterChange> {
    if (settings.lease.value_or(lease) != lease) {
      log.write(
          LogSubject::election, LogLevel::warn,
          fmt::format("the shared setting lease={} overrides this replica's option: change it with `keelctl settings`",
                      keel::texts_of(settings).at("lease")));
    }
    if (lease > Duration()) settings.lease = settings.lease.value_or(lease);
    return ClusterChange{.settings = settings};
  };
  const auto share = [&replica, edit](const std::stop_token& stop, const Leadership&) {
    auto [done, future] = make_future<Value>();
    std::make_shared<SettingsChange>(replica, edit, CallOptions().timeout, std::move(done))->start();
    const Result<Value> shared = future.get();
    if (!shared && !stop.stop_requested() && shared.error().code != ErrorCode::stopping)
      throw std::runtime_error("cannot make the option `lease` a shared setting: " + shared.error().message);
  };
  replica.while_leading(share).detach();
}

extern "C" keel_error* keel_replica_change_settings(keel_replica* replica, const keel_pair* settings, size_t count,
                                                    const keel_call_options* options, keel_result** result) {
  return await_call<Value>(replica, result, change_shared_settings, settings, count, options);
}

extern "C" keel_error* keel_replica_change_settings_async(keel_replica* replica, const keel_pair* settings,
                                                          size_t count, const keel_call_options* options,
                                                          keel_done done, void* user) {
  return begin_call<Value>(replica, done, user, change_shared_settings, settings, count, options);
}

}  // namespace keel::c
