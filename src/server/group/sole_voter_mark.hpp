#pragma once

#include <memory>
#include <string_view>

#include "keel/node/node.hpp"
#include "server/group/platform.hpp"

namespace keel {

// Lets a sole voter lead as soon as it has restarted.
//
// The log alone does not show that leading at once is safe: the directory may be an old copy from before the cluster
// grew, and the election timeout gives that cluster time to reach the node. So a mark file exists only while the node
// is the sole voter. The file holds its own Platform::origin_of, which differs for every copy. Copying also invalidates
// the original, because the copy may run in its place: the file counts only if nobody has read it since it was written.
class SoleVoterMark final : private Observer {
 public:
  static constexpr std::string_view file_name = "alone";

  // Reads the mark, which blocks, and lets the node campaign if it is valid. The disk must be stopped, and the node
  // too, before this object is destroyed.
  SoleVoterMark(Platform& platform, Disk& disk, const std::filesystem::path& directory, Node& node);

 private:
  enum class State : std::uint8_t { absent, invalid, blank, valid, changing, given_up };

  [[nodiscard]] EventMask wants() const override { return bit_of<RoleChanged>() | bit_of<ConfigurationInForce>(); }
  void on_event(const Event& event) override;
  [[nodiscard]] State read();
  void update();
  void create();
  void fill();
  void changed(bool has_succeeded, State state);

  Platform& platform_;
  Disk& disk_;
  const std::filesystem::path path_;
  Node& node_;
  std::unique_ptr<File> blank_;
  State state_ = read();
};

}  // namespace keel
