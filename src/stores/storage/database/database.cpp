#include "stores/storage/database/database.hpp"

#include <exception>
#include <new>

namespace keel {

void LogDatabase::append_all(std::span<const Entry> entries) {
  for (const Entry& entry : entries)
    append(entry.index, entry.payload.frame());
}

Replies StateDatabase::run_batch(std::span<const Command> commands, const CommitThrough&) {
  Replies replies;
  replies.reserve(commands.size());
  for (const Command& command : commands)
    replies.push_back(run(command));
  return replies;
}

Result<Reply> StateDatabase::call(const std::function<Result<Reply>()>& execute) {
  commands_begun_.fetch_add(1, std::memory_order_relaxed);
  try {
    return execute();
  } catch (const std::bad_alloc&) {
    fail({ErrorCode::io, "a command ran out of memory"});
    return Reply();
  } catch (const std::exception& thrown) {
    return keel::fail(ErrorCode::failed, thrown.what());
  } catch (...) {
    return keel::fail(ErrorCode::failed, "the command threw something other than a std::exception");
  }
}

Space disk_space(const std::filesystem::path& file) {
  std::error_code failed;
  const auto space = std::filesystem::space(std::filesystem::absolute(file).parent_path(), failed);
  return {failed ? 0 : space.available / 2, true};
}

}  // namespace keel
