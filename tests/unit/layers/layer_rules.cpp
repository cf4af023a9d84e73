#include "layer_rules.hpp"

#include <algorithm>
#include <fstream>
#include <functional>
#include <map>
#include <optional>
#include <regex>
#include <set>

namespace {

namespace fs = std::filesystem;
using LayerNames = std::set<std::string>;

// The layers that each layer is built on. Its files may reach these, and all that these may reach.
const std::map<std::string, LayerNames> built_on = {
    {"base", {}},
    {"raft", {"base"}},
    {"wire", {"raft"}},
    {"port", {"wire"}},
    {"machine", {"port"}},
    {"events", {"port"}},
    {"node", {"machine"}},
    {"storage", {"machine"}},
    {"net", {"port"}},
    {"net/system", {"net"}},
    {"transport", {"net"}},
    {"tls", {"transport"}},
    {"sqlite", {"storage"}},
    {"rocksdb", {"storage"}},
    {"lmdb", {"storage"}},
    {"conformance", {"storage"}},
    {"asio", {"node", "storage", "transport", "net/system"}},
    {"client", {"node", "tls", "machine"}},
    {"replica/types", {"node", "storage", "transport"}},
    {"admin", {"replica/types"}},
    {"group", {"admin", "tls", "machine", "events"}},
    {"access", {"group"}},
    {"start", {"group"}},
    {"ports", {"access", "client", "start"}},
    {"process", {"ports"}},
    {"offline", {"group"}},
    {"client/thread", {"client", "asio", "events"}},
    {"upgrade", {"offline", "process"}},
    {"replica", {"upgrade", "client/thread"}},
    {"hosts/log", {"storage"}},
    // keelctl links only these three parts of a host. An optimizer may use any inline function that a header shows it.
    {"hosts/formats", {"group"}},
    {"hosts/offline", {"offline", "process", "hosts/log", "hosts/formats"}},
    {"hosts", {"process", "hosts/log", "hosts/formats"}},
    {"hosts/thread", {"hosts", "replica"}},
    {"typed", {"replica"}},
    {"recipes", {"typed"}},
    {"c/headers", {}},
    {"c", {"c/headers", "recipes", "sqlite"}},
    {"sim", {"node", "storage", "transport", "machine", "events"}},
    {"sim/operator", {"sim", "process", "offline"}},
    {"sim/groups", {"sim/operator", "hosts"}},
    {"apps",
     {"keelkv/server", "hosts/thread", "hosts/offline", "sim/groups", "typed", "c/headers", "sqlite", "rocksdb",
      "lmdb"}},
    {"common", {"base"}},
    {"keelkv", {}},
    {"keelkv/data", {"keelkv", "port"}},
    {"keelkv/resp", {"keelkv/data", "net/system", "tls"}},
    {"keelkv/commands", {"keelkv/resp", "machine"}},
    {"keelkv/scripts", {"keelkv/commands"}},
    {"keelkv/streams", {"keelkv/commands"}},
    {"keelkv/dump", {"keelkv/streams"}},
    {"keelkv/config", {"keelkv/data", "common", "transport"}},
    {"keelkv/local", {"keelkv/config", "keelkv/commands", "node"}},
    {"keelkv/blocking", {"keelkv/local", "keelkv/streams"}},
    {"keelkv/messages", {"keelkv/local"}},
    {"keelkv/server", {"keelkv/blocking", "keelkv/messages", "sim", "replica"}},
};

bool may_reach(const std::string& from, const std::string& to) {
  return from == to || std::ranges::any_of(built_on.at(from), [&](const auto& below) { return may_reach(below, to); });
}

// Relative to the root, with forward slashes: "src/core/raft/log.cpp".
using File = std::string;

struct Include {
  int line;
  std::string name;  // as written between the quotes or brackets
  bool angled;
};

std::vector<Include> includes_of(const fs::path& file) {
  static const std::regex directive(R"(^\s*#\s*include\s*([<"])([^>"]+)[>"])");
  std::vector<Include> found;
  std::ifstream in(file);
  std::string text;
  for (int line = 1; std::getline(in, text); ++line) {
    if (std::smatch match; text.contains("include") && std::regex_search(text, match, directive)) {
      found.push_back({line, match[2], match[1] == "<"});
    }
  }
  return found;
}

// The layer a file lies in, by its path; empty if in none.
std::string layer_of(const File& file) {
  // These public headers need no event loop, so that the layers below keel::Replica can use them.
  static const std::regex types(R"(include/keel/replica/(?!(restore|recover|lite|callback)\.).+)");
  if (std::regex_match(file, types)) return "replica/types";
  if (file == "include/keel/client.hpp" || file == "src/client/client.cpp") return "client/thread";
  if (file == "include/keel/host.hpp" || file == "src/hosts/host.cpp") return "hosts/thread";
  if (file == "src/server/upgrade/upgrade_directory.cpp") return "replica";
  if (file.starts_with("src/node/asio/")) return "asio";
  if (file == "include/keel/sim/group_world.hpp") return "sim/groups";
  if (file == "include/keel/follow.hpp") return "client";
  if (file == "include/keel/keel.h" || file == "include/keel/keel17.hpp" || file == "include/keel/recipes.h")
    return "c/headers";
  static const std::regex in_layer(
      R"(^(?:include/keel|src/(?:core|runtime|stores|server)|src)/(net/system|hosts/(?:log|formats|offline)|sim/operator|sim/groups|[^/]+)/.+|^include/keel/(\w+)\.hpp|^apps/(keelkv/[^/]+|common)/.+|^apps/(keelkv)/.+hpp|^(apps)/.+)");
  std::smatch match;
  if (!std::regex_match(file, match, in_layer)) return {};
  return match.str(1) + match.str(2) + match.str(3) + match.str(4) + match.str(5);
}

// Folders whose files include only those of earlier ones. What lies directly in src/node/ assembles the jobs.
const std::vector<std::vector<std::string>> ordered_folders = {
    {"src/core/", "src/runtime/", "src/node/", "src/stores/", "src/client/", "src/server/", "src/hosts/", "src/c/",
     "src/sim/"},
    {"src/node/state/", "src/node/identity/", "src/node/storage/", "src/node/members/", "src/node/commands/",
     "src/node/consumers/", "src/node/snapshots/", "src/node/releases/", "src/node/background/", "src/node/io/",
     "src/node/"}};

std::optional<std::string> why_out_of_order(const File& from, const File& to) {
  for (const auto& folders : ordered_folders) {
    const auto folder_of = [&](const File& file) {
      return std::ranges::find_if(folders, [&](const std::string& folder) { return file.starts_with(folder); });
    };
    if (folder_of(to) != folders.end() && folder_of(from) < folder_of(to))
      return *folder_of(from) + " comes before " + *folder_of(to);
  }
  return std::nullopt;
}

bool is_standard(const Include& include) {
  static const std::regex standard("[a-z_]+");  // no dot and no slash: what only standard headers are called
  return include.angled && std::regex_match(include.name, standard);
}

bool is_asio(const Include& include) {
  return include.name.starts_with("boost/asio") || include.name.starts_with("asio");
}

// Asio is the event loop, and the public headers take its completion tokens. These files create or run a loop.
bool may_include_asio(const File& file) {
  static const std::regex with_loop(
      R"((include/keel|src/runtime|src/node)/asio/.+|include/keel/(client|replica)\.hpp|src/client/client\.cpp|)"
      R"(src/server/replica/(replica|server_threads|system_platform)\.[ch]pp|apps/keel-bench/.+|apps/keelctl/stopped_node\.hpp|)"
      R"(include/keel/typed/asio\.hpp|apps/keelkv/server/kv_process\.hpp|src/server/replica/posted_answers\.hpp)");
  return std::regex_match(file, with_loop);
}

// Something that only a few files may contain, outside comments.
struct Reserved {
  std::vector<std::string> hints;  // a line without any of these need not be searched, which is slow
  std::regex text;
  std::regex files;
  std::string rule;
};

const std::vector<Reserved>& reserved_texts() {
  static const std::vector<Reserved> all = {
      {{"#include <", " ::", "(::", "!::", "asio::", "beast::"},
       std::regex(
           R"(#include <(sys/(socket|un|epoll)\.h|netdb\.h|netinet/|arpa/|boost/asio/(ip|local|generic)/)|asio::(ip|local)::|)"
           R"(beast::tcp_stream|(^|[^\w>])::(socket|socketpair|connect|bind|listen|accept4?|(send|recv)(msg|to|from)?|)"
           R"(shutdown|[gs]etsockopt|getaddrinfo|gethostbyname)\()"),
       // The benchmark measures the machine and loads servers without Keel's code; the demo holds ports that it never uses.
       std::regex(
           R"(src/runtime/net/.+|apps/keel-bench/(limits|limit_model|loopback|resp_load)\.cpp|apps/keel-demo/held_ports\.cpp)"),
       "only src/runtime/net may use sockets and look up names"},
      {{"<openssl/"},
       std::regex("#include <openssl/"),
       std::regex("src/runtime/tls/openssl/.+"),
       "only src/runtime/tls/openssl may use OpenSSL"},
      {{"thread", "async"},
       std::regex(R"(std::j?thread( \w+)?[({]\[|std::async\(|pthread_create)"),
       std::regex(R"(apps/.+)"),
       "start a thread with start_thread (runtime/port/thread.hpp), which blocks its signals"},
  };
  return all;
}

class Walk {
 public:
  explicit Walk(fs::path root) : root_(std::move(root)) {}

  std::vector<std::string> run() {
    for (const char* top : {"include", "src", "apps"}) {
      std::error_code none;  // a tree need not have all three
      for (const auto& entry : fs::recursive_directory_iterator(root_ / top, none)) {
        const auto extension = entry.path().extension();
        if (extension == ".hpp" || extension == ".cpp" || extension == ".h") {
          files_.insert(fs::relative(entry.path(), root_).generic_string());
        }
      }
    }
    for (const File& file : files_) {
      check(file);
      check_types(file);
      check_reserved(file);
    }
    return broken_;
  }

 private:
  struct Header {
    std::string layer;
    std::vector<File> included;
  };

  void check(const File& file) {
    const std::string layer = layer_of(file);
    if (!built_on.contains(layer)) {
      broken_.push_back(file + ": lies in no layer");
      return;
    }
    for (const Include& include : includes_of(root_ / file)) {
      const std::string place = file + ":" + std::to_string(include.line) + ": ";
      const auto included = resolve(file, include);
      if (!included && (layer == "base" || layer == "raft") && !is_standard(include)) {
        broken_.push_back(place + layer + " uses only the C++ standard library, not " + include.name);
      }
      if (is_asio(include) && !may_include_asio(file)) {
        broken_.push_back(place + "only files that create or run an event loop may include Asio");
      }
      if (!included) continue;
      if (const auto why = why_out_of_order(file, *included); why && may_reach(layer, layer_of(*included)))
        broken_.push_back(place + *why);
      for (const std::string& reached : reach(*included)) {
        if (!may_reach(layer, reached)) {
          broken_.push_back(place + layer + " may not use " + reached + ", reached through " + include.name);
        }
      }
    }
  }

  void check_reserved(const File& file) {
    for (const Reserved& reserved : reserved_texts()) {
      if (std::regex_match(file, reserved.files)) continue;
      std::ifstream in(root_ / file);
      std::string text;
      for (int line = 1; std::getline(in, text); ++line) {
        text.resize(std::min(text.find("//"), text.size()));
        const auto is_in_text = [&](const std::string& hint) { return text.contains(hint); };
        if (std::ranges::any_of(reserved.hints, is_in_text) && std::regex_search(text, reserved.text))
          broken_.push_back(file + ":" + std::to_string(line) + ": " + reserved.rule);
      }
    }
  }

  // Two types with one name compile and link without a word, and then one is destroyed by the other's destructor.
  void check_types(const File& file) {
    static const std::regex opens(R"(namespace ?([\w:]*) \{)");
    static const std::regex defines(R"((?:class|struct|union|enum class) (?:\[\[\w+\]\] )?([\w:]+)(?: final)? [:{].*)");
    std::vector<std::string> scopes = {""};  // an unnamed namespace is called like its file
    std::ifstream in(root_ / file);
    std::smatch match;
    for (std::string text; std::getline(in, text);) {
      if (text.starts_with("namespace") && std::regex_match(text, match, opens)) {
        scopes.push_back(scopes.back() + (match.length(1) == 0 ? file : match.str(1)) + "::");
      } else if (text.starts_with("}  // namespace") && scopes.size() > 1) {
        scopes.pop_back();
      } else if (!text.starts_with(' ') && std::regex_match(text, match, defines)) {
        const auto& [name, first] = *types_.try_emplace(scopes.back() + match.str(1), file).first;
        if (first != file) broken_.push_back(file + ": " + name + " is also defined in " + first);
      }
    }
  }

  // The project's file that an include names. One that is not there yet still names its layer by its path.
  std::optional<File> resolve(const File& from, const Include& include) const {
    const fs::path beside = (fs::path(from).parent_path() / include.name).lexically_normal();
    for (const fs::path& candidate : {beside, "include" / fs::path(include.name), "src" / fs::path(include.name),
                                      "apps" / fs::path(include.name)}) {
      if (files_.contains(candidate.generic_string())) return candidate.generic_string();
    }
    if (include.name.starts_with("keel/")) return "include/" + include.name;
    return std::nullopt;
  }

  // All layers that come along when `file` is included.
  const LayerNames& reach(const File& file) {
    const auto [known, is_new] = reach_.try_emplace(file);
    if (is_new) {
      LayerNames layers;
      std::set<File> seen;
      collect(file, layers, seen);
      known->second = std::move(layers);
    }
    return known->second;
  }

  void collect(const File& file, LayerNames& layers, std::set<File>& seen) {
    if (!seen.insert(file).second) return;
    const Header& header = header_of(file);
    layers.insert(header.layer);
    for (const File& included : header.included)
      collect(included, layers, seen);
  }

  // Reads each header once, although hundreds of others may reach it.
  const Header& header_of(const File& file) {
    const auto [known, is_new] = headers_.try_emplace(file);
    if (!is_new) return known->second;
    known->second.layer = layer_of(file);
    for (const Include& include : includes_of(root_ / file)) {
      if (const auto included = resolve(file, include)) known->second.included.push_back(*included);
    }
    return known->second;
  }

  fs::path root_;
  std::set<File> files_;
  std::map<File, Header> headers_;
  std::map<File, LayerNames> reach_;
  std::map<std::string, File> types_;
  std::vector<std::string> broken_;
};

}  // namespace

std::vector<std::string> broken_layer_rules(const fs::path& root) { return Walk(root).run(); }
