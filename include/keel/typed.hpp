// All that a program with typed commands needs: Replica, TypedApi, TypedMachine, `keel::typed`, CerealCodec and
// SnapshotMap. See docs/guide/typed-commands.md.
//
// Add keel/client.hpp for a Client, keel/host.hpp for a Host, and keel/typed/asio.hpp for Asio's completion tokens.
#pragma once

#include "keel/replica/lite.hpp"
#include "keel/typed/caller.hpp"
#include "keel/typed/cereal.hpp"
#include "keel/typed/snapshot_map.hpp"
