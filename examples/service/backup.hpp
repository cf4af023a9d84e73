// Backup and restore for any program that uses keel::Replica and has snapshots. Both functions block: never call them on
// the replica's thread.
#pragma once

#include <keel/replica/restore.hpp>

// Makes a call of the Node on the replica's thread, and waits for its result.
template <class T, class Call>
keel::Result<T> ask_node(keel::Replica& replica, Call call) {
  auto [done, future] = keel::make_future<T>();
  replica.post([&replica, call, done = std::move(done)]() mutable { call(replica.node(), std::move(done)); });
  return future.get();
}

// The file has every command that was acknowledged before the call. `not_found`: newer snapshots have replaced the one that
// was being copied; try again.
inline keel::Result<void> back_up(keel::Replica& replica, const std::filesystem::path& path) {
  const auto id = replica.read([&] { return replica.node().status().raft.id; }).get();  // waits until it is up to date
  if (!id) return std::unexpected(id.error());
  const auto info = ask_node<keel::SnapshotInfo>(replica, [](keel::Node& node, auto done) {
    node.take_snapshot([&node, done = std::move(done)](keel::Result<keel::Index> saved) mutable {
      if (!saved) return done(std::unexpected(saved.error()));
      done(node.snapshots().back());
    });
  });
  if (!info) return std::unexpected(info.error());

  auto file = keel::SnapshotFileWriter::create(path);
  if (!file) return std::unexpected(file.error());
  for (std::uint64_t offset = 0; offset < info->bytes;) {
    const auto piece = ask_node<std::vector<std::byte>>(replica, [&](keel::Node& node, auto done) {
      node.read_snapshot(info->base.position.index, offset, 1u << 20, std::move(done));
    });
    if (!piece) return std::unexpected(piece.error());
    if (auto added = file->add(*piece); !added) return added;
    offset += piece->size();
  }
  return file->finish(*info, {info->base.genesis->cluster_id(), keel::GroupId(), *id});
}

// Makes the directory of one member of a new cluster. Open the replica with the same options afterwards.
inline keel::Result<void> restore(const keel::ReplicaOptions& options, const std::filesystem::path& path) {
  const auto file = keel::SnapshotFile::open(path);
  if (!file) return std::unexpected(file.error());
  return keel::restore_replica(options, *file);
}
