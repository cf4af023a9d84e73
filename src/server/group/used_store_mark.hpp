#pragma once

#include <memory>
#include <string>

#include "keel/node/node.hpp"
#include "server/group/first_start.hpp"

namespace keel {

// Records in the data directory that the store from ReplicaOptions::make_log has this replica's log. Until the first
// snapshot nothing else shows that, so a start with a lost, wrong or forgotten store would found the cluster again.
class UsedStoreMark final : private Observer {
 public:
  // The disk must be stopped, and the node too, before this object is destroyed.
  UsedStoreMark(Disk& disk, Node& node) : disk_(disk), node_(node) {
    node_.add_observer(*this);
    write_if_due();
  }

 private:
  static constexpr std::uint64_t least_file_bytes = 4096;

  [[nodiscard]] EventMask wants() const override {
    return bit_of<RoleChanged>() | bit_of<TermChanged>() | bit_of<ConfigurationInForce>();
  }
  void on_event(const Event& /*event*/) override { write_if_due(); }

  // A first start that ends before its store has an entry can be repeated.
  void write_if_due() {
    if (is_written_ || node_.raft().log().stable() == Index()) return;
    is_written_ = true;
    disk_.create(std::string(moved_log_file), least_file_bytes, [this](const Result<std::unique_ptr<File>>& created) {
      is_written_ = created || created.error().code == ErrorCode::exists;
    });
  }

  Disk& disk_;
  Node& node_;
  bool is_written_ = false;  // or being written
};

}  // namespace keel
