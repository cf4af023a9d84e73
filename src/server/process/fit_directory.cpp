#include "server/process/fit_directory.hpp"

#include <algorithm>
#include <chrono>
#include <optional>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/base/try.hpp"
#include "core/raft/holds.hpp"
#include "node/identity/founding_number.hpp"
#include "node/identity/peers.hpp"
#include "server/group/first_start.hpp"
#include "server/group/sole_voter_mark.hpp"
#include "server/start/start_ports.hpp"
#include "server/start/start_steps.hpp"
#include "stores/storage/catalogue_group.hpp"
#include "stores/storage/disk/read_only_disk.hpp"
#include "stores/storage/snapshot/snapshot_format.hpp"
#include "stores/storage/wal/wal_format.hpp"

namespace keel {
namespace {

constexpr Duration longest_first_survey = std::chrono::seconds(1);
constexpr std::size_t max_answer_file_bytes = 1u << 20;
// A store from `make_log` is never deleted, because its path may have changed since a start has decided to discard it.
constexpr std::string_view discarded_prefix = "removed.unused.";

// The program may keep other files in the directory, and may have them open. The identity stays too.
bool is_data_file(std::string_view name) {
  return is_log_file(name) || is_set_aside(name) || snapshot_number(name) || name == SoleVoterMark::file_name ||
         name.starts_with(prefix_of_shared_log) || name == mark_file || name == moved_log_file ||
         name == store_end_file;
}

std::string removed_name(std::string_view name) { return fmt::format("{}{}", removed_prefix, name); }

bool is_older_copy(std::string_view name) {
  return name == removed_name(folder_of_ranges) ||
         (name.starts_with(removed_prefix) && is_data_file(name.substr(removed_prefix.size())));
}

// Null unless the log is in a store from `make_log` that can be set aside.
std::unique_ptr<LogStore> movable_store(StartingDirectory& directory, const ReplicaOptions& options) {
  auto store = options.make_log ? options.make_log(directory.executor(), directory.owner()) : nullptr;
  return store != nullptr && store->can_set_aside() ? std::move(store) : nullptr;
}

Result<void> empty_out(Platform& waiting, StartingDirectory& directory, const ReplicaOptions& options, bool keeps) {
  const std::filesystem::path& path = options.directory;
  if (const auto store = movable_store(directory, options))
    KEEL_TRY(store->set_aside(keeps ? removed_prefix : discarded_prefix));
  Disk& disk = directory.disk();
  KEEL_ASSIGN(const auto names, disk.list());
  for (const std::string& name : names) {
    if (name == folder_of_ranges && directory.owner().group == catalogue_group) {
      KEEL_TRY(keeps ? waiting.rename_folder(path / name, path / removed_name(name))
                     : waiting.remove_folder(path / name));
    } else if (is_data_file(name) && keeps) {
      KEEL_ASSIGN(const auto file, disk.open(name));
      const auto rename = [&](Completion<void> done) { disk.rename(*file, removed_name(name), std::move(done)); };
      KEEL_TRY(wait_for<void>(directory.run(), rename));
    } else if (is_data_file(name)) {
      KEEL_TRY(directory.remove(name));
    }
  }
  return directory.remove(keeps ? setting_aside_file : discarding_file);
}

// The cluster's name is part of the genesis, so it may be corrected as long as the directory has no data.
Result<std::unique_ptr<StartingDirectory>> open_under_any_name(Platform& waiting, ReplicaOptions options) {
  options.cluster.clear();
  return StartingDirectory::open(waiting, options, waiting.runner());
}

class DirectoryFitter {
 public:
  DirectoryFitter(Platform& waiting, const ReplicaOptions& options, Genesis listed, StartingDirectory* directory)
      : waiting_(waiting),
        options_(options),
        asker_{NodeId(options.id), std::move(listed), options.members,
               directory == nullptr ? Incarnation() : stored_notes(directory->disk(), options).incarnation},
        directory_(directory) {}

  Result<FittedDirectory> run(SurveyGroups survey, const EventLog& log) {
    if (options_.start != Start::new_cluster) KEEL_TRY(ask_ports());  // such a server joins nothing
    if (directory_ != nullptr) KEEL_TRY(take_kept_answer());
    FittedDirectory fitted{best_ ? best_->cluster.genesis : asker_.genesis, best_ && best_->has_leader()};
    if (directory_ == nullptr) return fitted;
    if (fitted.genesis.cluster_id() != directory_->owner().cluster) {
      KEEL_TRY(refit(best_ ? Misfit::other_cluster : Misfit::other_list, fitted.genesis, survey, log));
    } else if (best_ && has_other_directory(*best_)) {
      KEEL_ASSIGN(const bool is_taken, is_own_address_taken());
      if (!is_taken) KEEL_TRY(refit(Misfit::replaced, fitted.genesis, survey, log));
    } else if (best_ && best_->verdict != MemberVerdict::unknown && !is_held_out(best_->cluster.members, asker_.id)) {
      fitted.has_verdict = true;
      if (best_->verdict == MemberVerdict::removed) KEEL_TRY(refit(Misfit::removed, fitted.genesis, survey, log));
    }
    return fitted;
  }

 private:
  struct Inspected {
    Contents contents = Contents::nothing;
    std::uint64_t founding = 0;
    std::optional<Configurations> members = {};
    bool is_new = false;  // nothing was ever written to it
  };

  // A new verdict comes first, because the node may have been added again since.
  Result<void> take_kept_answer() {
    const auto file = directory_->disk().open(answer_file);
    if (!file) return {};
    KEEL_ASSIGN(const auto bytes, directory_->disk().read_now(**file, 0, max_answer_file_bytes));
    const bool has_verdict = best_ && best_->verdict != MemberVerdict::unknown;
    auto kept = Standing::parse(as_text(bytes));
    const bool may_join = options_.start != Start::new_cluster;
    if (kept && may_join && !has_verdict && kept->cluster.genesis.cluster_name == options_.cluster)
      best_ = std::move(*kept);
    return directory_->remove(answer_file);
  }

  Result<void> ask_ports() {
    KEEL_ASSIGN(const auto protect, blocking_protection(waiting_, options_));
    KEEL_ASSIGN(const auto known, StartPorts::of(waiting_, options_, protect));
    const bool wants_verdict = directory_ != nullptr && !known.admin_ports().empty();
    std::vector<AdminTarget> ports = known.all();
    if (ports.empty()) return {};
    bool has_ended = false;
    ScopedTimer limit(waiting_.executor());
    limit.after(longest_first_survey, [&] { has_ended = true; });
    std::optional<PortSurvey> survey;
    const StartQuestion question{.from = asker_.id, .wants_verdict = wants_verdict};
    survey.emplace(waiting_.network(), std::move(ports), question, longest_first_survey, [&] {
      for (const PortAnswer& answer : survey->answers())
        consider(answer);
      has_ended = has_ended || survey->has_ended() || knows_enough(wants_verdict);
    });
    waiting_.runner()([&] { return has_ended; });
    return {};
  }

  // This server does not listen yet. If another one answers, this is an old machine with its successor's options.
  Result<bool> is_own_address_taken() {
    KEEL_ASSIGN(const auto protect, blocking_protection(waiting_, options_));
    KEEL_ASSIGN(const auto known, StartPorts::of(waiting_, options_, protect));
    KEEL_ASSIGN(const auto own, net::Address::parse(options_.members.at(options_.id)));
    const std::string question = StartQuestion{.from = asker_.id}.target();
    return call_admin(waiting_, known.peer_port(asker_.id, own), question, {}, longest_first_survey).has_value();
  }

  [[nodiscard]] bool has_other_directory(const Standing& standing) const {
    const Member* const self = standing.cluster.members.find(asker_.id);
    return self != nullptr && self->directory != Incarnation() && self->directory != asker_.directory;
  }

  [[nodiscard]] bool may_be_own_cluster(const Standing& standing) const {
    return directory_ == nullptr || standing.cluster.genesis.cluster_id() == directory_->owner().cluster;
  }

  // Any member can confirm that a directory is still in its place, but only an admin port gives a verdict.
  [[nodiscard]] bool knows_enough(bool wants_verdict) const {
    if (!best_ || !may_be_own_cluster(*best_)) return false;
    if (directory_ == nullptr || has_other_directory(*best_)) return best_->has_leader();
    return !wants_verdict || best_->verdict != MemberVerdict::unknown;
  }

  // A member that answers where the options list it is related, although its cluster may not have recorded that address.
  void consider(const PortAnswer& answer) {
    if (!answer.standing || answer.standing->stage != StartStage::member) return;
    const Standing& standing = *answer.standing;
    const bool is_listed = answer.port.peer != nobody && answer.port.peer == standing.id &&
                           standing.cluster.genesis.cluster_name == options_.cluster;
    const auto rank_of = [this](const Standing& each) {
      return std::tuple(each.has_leader(), may_be_own_cluster(each), each.verdict != MemberVerdict::unknown);
    };
    if ((is_listed || is_related(standing, asker_)) && (!best_ || rank_of(standing) > rank_of(*best_)))
      best_ = standing;
  }

  // Empty if the log cannot be read. The start itself then reports what is wrong.
  std::optional<Inspected> inspect_log(const DirectoryFiles& files, const std::optional<StoreRecord>& record) {
    if (!options_.make_log && !files.has_log) return Inspected();
    ReadOnlyDisk disk(directory_->disk());
    Executor& executor = waiting_.executor();
    const std::unique_ptr<LogStore> store =
        options_.make_log ? options_.make_log(executor, directory_->owner())
                          : std::make_unique<WriteAheadLog>(disk, executor, WriteAheadLogOptions{.salt_seed = 1},
                                                            directory_->owner());
    auto log = store->open();
    if (!log) return std::nullopt;
    store->close();
    if (record && !is_new_store(*log, *record) && !judge_store(*log, *record)) return std::nullopt;
    const auto notes = log->notes.empty() ? Notes() : decode_notes(log->notes);
    if (!notes) return std::nullopt;
    const bool has_lost_entries = log->acknowledged.index > Index(1) || log->doubt.end == LogEnd::lost ||
                                  (!notes->joining && notes->acknowledged.index > Index(1));
    if (log->last > Index(1) || notes->founding != 0 || has_lost_entries) {
      Inspected found{notes->joining ? Contents::part : Contents::data, notes->founding};
      if (auto members = Configurations::recover(*log)) found.members = std::move(*members);
      return found;
    }
    return Inspected{.contents = notes->joining || log->last == Index() ? Contents::nothing : Contents::vote,
                     .is_new = log->last == Index() && log->notes.empty()};
  }

  // Whether the directory's own log agrees with the answer that has shown the misfit.
  [[nodiscard]] bool is_proven(Misfit misfit, const Inspected& own) const {
    if (misfit != Misfit::removed && misfit != Misfit::replaced) return true;
    if (!may_be_same_founding(own.founding, best_->founding)) return false;
    if (!own.members || !own.members->has_any()) return misfit == Misfit::removed;
    return misfit == Misfit::removed ? proves_removal(*best_, asker_.id, *own.members)
                                     : proves_replacement(*best_, asker_, *own.members);
  }

  Result<void> refit(Misfit misfit, const Genesis& genesis, SurveyGroups survey, const EventLog& log) {
    Disk& disk = directory_->disk();
    KEEL_ASSIGN(auto names, disk.list());
    std::optional<StoreRecord> record;
    if (options_.make_log) {
      KEEL_ASSIGN(auto read, read_store_record(disk));
      record = std::move(read.record);
    }
    if (record && !shows_data(*record)) std::erase(names, moved_log_file);  // a blank node has that file too
    const DirectoryFiles files = classify_files(names);
    // Most such starts are those of a cluster that has grown, and should not read the log twice.
    if (misfit == Misfit::other_list && !files.sign_of_data.empty()) return {};
    const auto found = inspect_log(files, record);
    if (!found || !is_proven(misfit, *found)) return {};
    std::erase_if(names, [](const std::string& name) { return !is_older_copy(name); });
    const bool is_store_fixed = options_.make_log && (misfit == Misfit::other_list || !found->is_new) &&
                                movable_store(*directory_, options_) == nullptr;
    KEEL_ASSIGN(const Reuse reuse, plan_reuse(misfit, found->contents, !names.empty(), is_store_fixed));
    if (reuse == Reuse::keep) return {};
    if (found->contents < Contents::part && (!files.sign_of_data.empty() || has_groups(survey))) {
      if (misfit == Misfit::other_list) return {};  // no cluster was found, so the directory keeps its own list
      return fail(ErrorCode::invalid,
                  "the log is empty, but other files have data of a cluster that this node cannot join: put the log "
                  "back, or start with an empty directory");
    }
    if (reuse == Reuse::set_aside) return set_aside(misfit, names, log);
    KEEL_TRY(disk.replace_now(discarding_file, {}));
    KEEL_TRY(empty_out(waiting_, *directory_, options_, false));
    return assign_data_directory(disk, {genesis.cluster_id(), options_.cluster, directory_->owner().group, asker_.id});
  }

  bool has_groups(SurveyGroups survey) {
    if (survey == nullptr) return false;
    return survey(directory_->disk(), directory_->owner()).value_or(true);
  }

  Result<void> set_aside(Misfit misfit, const std::vector<std::string>& older_copy, const EventLog& log) {
    log.write(LogSubject::membership, LogLevel::warn,
              fmt::format("this node {}, and joins again. Its old data is kept in {}*{}, "
                          "which you may delete when it is ready{}, or earlier if the disk is too full for that",
                          describe(misfit), (options_.directory / removed_prefix).string(),
                          options_.make_log ? " and under such a name at its database" : "",
                          directory_->owner().group == catalogue_group ? " and all groups serve" : ""));
    for (const std::string& name : older_copy) {
      KEEL_TRY(name == removed_name(folder_of_ranges) ? waiting_.remove_folder(options_.directory / name)
                                                      : directory_->remove(name));
    }
    KEEL_TRY(directory_->disk().replace_now(setting_aside_file, {}));
    return empty_out(waiting_, *directory_, options_, true);
  }

  Platform& waiting_;
  const ReplicaOptions& options_;
  const Asker asker_;
  StartingDirectory* const directory_;  // null unless it has this node's identity
  std::optional<Standing> best_;        // of the members that have answered
};

}  // namespace

Result<FittedDirectory> fit_directory(Platform& platform, const ReplicaOptions& options, GroupId group,
                                      SurveyGroups survey, const EventLog& log) {
  KEEL_ASSIGN(auto listed, genesis_of(options));
  const auto waiting = platform.aside();
  std::unique_ptr<StartingDirectory> directory;
  if (find_markers(platform, options.directory).identity) {
    KEEL_ASSIGN(directory, open_under_any_name(*waiting, options));
    if (directory == nullptr || directory->owner().group != group) return FittedDirectory{std::move(listed)};
  }
  return DirectoryFitter(*waiting, options, std::move(listed), directory.get()).run(survey, log);
}

Result<void> finish_emptying(Platform& platform, const ReplicaOptions& options) {
  const auto waiting = platform.aside();
  KEEL_ASSIGN(const auto directory, open_under_any_name(*waiting, options));
  if (directory == nullptr) return {};
  KEEL_ASSIGN(const auto names, directory->disk().list());  // another process may have had the lock until now
  const bool keeps = std::ranges::count(names, setting_aside_file) > 0;
  if (!keeps && std::ranges::count(names, discarding_file) == 0) return {};
  return empty_out(*waiting, *directory, options, keeps);
}

Result<void> drop_answer(Platform& platform, const ReplicaOptions& options) {
  const auto waiting = platform.aside();
  KEEL_ASSIGN(const auto directory, StartingDirectory::open(*waiting, options, waiting->runner()));
  return directory == nullptr ? Result<void>() : directory->remove(answer_file);
}

}  // namespace keel
