#pragma once

#include <filesystem>
#include <string>
#include <vector>

// Walks every #include under include/, src/ and apps/ of the tree at `root` and says, one sentence each, what breaks
// the layering:
// - a file reaches, through any number of includes, a layer that its own may not use;
// - a file includes one of a later folder of src/ or src/node/, which would allow a circle;
// - base or raft includes anything but the C++ standard library;
// - a file that neither creates nor runs an event loop includes Asio, or a protocol reaches it or the system's network;
// - a file outside src/runtime/net/ uses a socket, or the library starts a thread without blocking its signals;
// - a file lies in no layer.
std::vector<std::string> broken_layer_rules(const std::filesystem::path& root);
