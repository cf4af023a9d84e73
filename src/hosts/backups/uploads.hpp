#pragma once

#include <map>

#include "hosts/catalogue/imports.hpp"
#include "hosts/placement/placer.hpp"
#include "runtime/port/scoped_timer.hpp"
#include "server/admin/group_copies.hpp"

namespace keel::multi {

// Imports whose state arrives in requests to the admin port. Each request is answered when the import wants the next
// part, so an upload holds one part in memory, and needs no file. Lives on the host's executor.
class Uploads {
 public:
  // An import is given up after this long without a part, because its sender may have gone.
  static constexpr Duration patience = std::chrono::seconds(30);

  struct Needs : HostView {
    Management& management;
    const Placer& placer;
    const HostReporter& reporter;
    Imports& imports;
    Random& random;
  };
  explicit Uploads(const Needs& needs) : needs_(needs) {}

  // Errors: those of Host::import_group; `conflict` while an earlier attempt is being given up; `no_quorum`.
  void begin(RestoreRequest request, Completion<CopyReply> done);
  // Errors: those of Host::import_group; `not_found` if the upload has ended.
  void add_part(const RestorePart& part, Completion<CopyReply> done);
  void stop();

 private:
  struct Upload {
    Upload(Executor& executor, GroupId group, Completion<CopyReply> done)
        : group(group), sender(std::move(done)), expiry(executor) {}

    GroupId group;
    Completion<CopyReply> sender;  // empty while the next part is awaited
    FunctionSource::Done reader;   // set while the next part is awaited
    std::size_t wanted = 0;        // by the reader
    std::string part;
    std::size_t taken = 0;  // of the part
    std::uint64_t received = 0;
    bool is_complete = false;
    ScopedTimer expiry;
  };

  [[nodiscard]] Result<void> complete(RestoreRequest& request);
  [[nodiscard]] Result<void> resume(const Listing& earlier, NewGroup& group);
  void read(std::uint64_t number, std::size_t max_bytes, FunctionSource::Done done);
  void end(std::uint64_t number, const Result<void>& result);

  const Needs needs_;
  std::map<std::uint64_t, Upload> uploads_;  // by a random number, so that no late part reaches another upload
  bool is_stopped_ = false;
};

}  // namespace keel::multi
