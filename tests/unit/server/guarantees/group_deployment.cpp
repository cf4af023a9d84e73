#include "deployment.hpp"
#include "hosts/ranges/range_queries.hpp"
#include "hosts/ranges/range_snapshot.hpp"
#include "stores/storage/catalogue_group.hpp"
#include "temporary_directory.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;

class SavedSource final : public BackupSource {
 public:
  explicit SavedSource(const SavedState& state) : state_(state) {}
  Result<BackupInfo> begin() override { return state_.info; }
  Result<std::vector<std::byte>> read(Index /*index*/, std::uint64_t offset) override {
    const ByteView rest = multi::bytes_in(state_.bytes).subspan(offset);
    return std::vector(rest.begin(), rest.end());
  }

 private:
  const SavedState& state_;
};

class GroupDeployment : public Deployment {
 public:
  GroupDeployment(const Layout& layout, std::size_t loops) : Deployment(layout) {
    for (std::uint64_t id = 1; id <= layout.members; ++id) {
      farm().server(id).options.threads = loops;
      group_.voters.push_back(id);
    }
  }
  ~GroupDeployment() override { farm().kill_all(); }
  GroupDeployment(const GroupDeployment&) = delete;
  GroupDeployment& operator=(const GroupDeployment&) = delete;

  void found() override {
    start_all(Start::new_cluster);
    must(farm().wait<void>([&](auto done) { farm().on(1).create(group_, 20s, std::move(done)); }));
  }
  void restore(const SavedState& backup) override {
    const TemporaryDirectory folder;
    const std::filesystem::path file = folder.path() / "backup";
    SavedSource source(backup);
    must(write_backup(source, file));
    start_all(Start::new_cluster);
    must(farm().wait<void>(
        [&](auto done) { farm().host(1).parts().imports.add(group_, file, {}, 20s, std::move(done)); }));
  }
  void recover(Deployment& survivor) override {
    must(survivor.start(1));
    restore(must(survivor.back_up(1, {.whole_log = true})));
  }

  Result<void> start(std::uint64_t id) override { return farm().try_start(id); }
  void kill(std::uint64_t id) override { farm().kill(id); }
  void cut_power(std::uint64_t id) override { farm().cut_power(id); }
  Result<Running> member(std::uint64_t id) override {
    const auto replica = farm().replica(id, group_.id);
    if (replica == nullptr) return fail(ErrorCode::stopping, "this host is down, or has no replica");
    farm().run_until([&] { return !replica->is_waiting(); });
    const auto calls = replica->calls();
    if (!calls) return std::unexpected(calls.error());
    return Running{*replica->node(), **calls, replica->machine().own()};
  }
  Consumer follow(std::uint64_t id, Index from, FollowOptions options) override {
    return must(farm().host(id).group(GroupId(group_.id)))->follow(from, std::move(options));
  }
  Result<SavedState> back_up(std::uint64_t id, const BackupOptions& options) override {
    multi::HostParts& parts = farm().host(id).parts();
    const GroupId group(group_.id);
    const auto saved =
        farm().wait<BackupInfo>([&](auto done) { parts.save_for_backup(group, options, std::move(done)); });
    return read_backup(saved, std::bind_front(&multi::HostParts::read_backup, &parts, group));
  }
  void send(std::string command, Completion<std::string> done) override {
    client_.call(client::RequestKind::command, group_.id, std::move(command), 30s, std::move(done));
  }
  [[nodiscard]] std::string file_prefix() const override { return std::string(prefix_of_shared_log); }

 protected:
  NewGroup group_{1, {}};

 private:
  sim::GroupClient client_{client_computer(), client_ports(), farm().server(1).options.sessions.has_value()};
};

Result<Reply> count_write_in_range(RangeBatch& batch, const Command& command) {
  const sim::KeyWrite write = sim::KeyWrite::parse(command.text());
  const std::string value = write.applied_to(batch.get(write.key).value_or(""));
  batch.put(write.key, value);
  return std::to_string(sim::count_of(write.key, value));
}

class RangeDeployment final : public GroupDeployment {
 public:
  RangeDeployment(const Layout& layout, std::size_t loops) : GroupDeployment(layout, loops) {
    group_.range.emplace();
    for (const std::uint64_t id : group_.voters) {
      farm().server(id).options.make_machine = nullptr;
      farm().server(id).options.ranges = {.execute = count_write_in_range, .frees_space = sim::KeyWrite::erases};
      farm().server(id).ranges_take_space = true;
    }
  }

  // A database that had kept its unflushed writes would hide damage in the log.
  Result<void> start(std::uint64_t id) override {
    farm().server(id).ranges.set_keeps_unflushed(false);
    return GroupDeployment::start(id);
  }
  [[nodiscard]] Result<Reply> decode(Reply reply) const override { return multi::decode_range_reply(std::move(reply)); }
  [[nodiscard]] std::uint64_t count_in(const StateMachine& /*machine*/, const std::string& key) const override {
    return sim::count_of(key, multi::RangeQuery::current().get(key).value_or(""));
  }
  [[nodiscard]] std::uint64_t count_in_snapshot(std::string_view state, const std::string& key) const override {
    if (multi::range_in_snapshot(multi::bytes_in(state)) != KeyRange())
      throw std::runtime_error("this is not the range's snapshot");
    return sim::count_of(key, state);
  }
  void hang_machine(std::uint64_t id, bool on) override {
    for (sim::SimThread* const thread : farm().server(id).process->platform.threads())
      thread->hang(on);
  }
};

}  // namespace

std::unique_ptr<Deployment> deploy_range(const Layout& layout, std::size_t loops) {
  return std::make_unique<RangeDeployment>(layout, loops);
}

std::unique_ptr<Deployment> deploy_group(const Layout& layout, std::size_t loops) {
  return std::make_unique<GroupDeployment>(layout, loops);
}

}  // namespace keel::test
