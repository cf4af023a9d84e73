// Two releases of a machine with typed commands.
#pragma once

#include <chrono>
#include <cstdint>
#include <expected>
#include <map>
#include <optional>
#include <stdexcept>
#include <string>
#include <variant>
#include <vector>

#include "keel/typed/cereal.hpp"
#include "keel/typed/machine.hpp"

namespace keel::test {

// Release 2 adds the colour of an item, the command Clear, and a count of how often that ran.
template <std::uint32_t Release>
struct Item {
  std::string name;
  std::string colour = "grey";
  void serialize(auto& archive) {
    archive(name);
    if constexpr (Release >= 2) archive(since(2, colour, "grey"));
  }
  bool operator==(const Item&) const = default;
};

template <std::uint32_t Release>
struct Stock {
  std::vector<Item<Release>> items;
  void serialize(auto& archive) { archive(items); }
};

struct Take {
  std::string name;
  void serialize(auto& archive) { archive(name); }
};

struct TakeLater {
  std::string timer;
  std::string name;
  void serialize(auto& archive) { archive(timer, name); }
};

struct Clear {};
struct Count {};
enum class Refusal : std::uint8_t { sold_out, no_timer };

// Recursive, and with most kinds of fields.
struct Note {
  bool is_urgent = false;
  std::variant<std::int16_t, double, std::string> content = {};
  std::optional<std::map<std::uint64_t, std::chrono::milliseconds>> times = {};
  std::vector<Note> replies = {};
  void serialize(auto& archive) { archive(is_urgent, content, times, replies); }
  bool operator==(const Note&) const = default;
};

template <std::uint32_t Release, class... More>
using ShopApiWith = TypedApi<CerealCodec, Release, TypedCommand<"stock", Stock<Release>, std::size_t>,
                             TypedCommand<"take", Take, std::expected<Item<Release>, Refusal>>,
                             TypedCommand<"take later", TakeLater, std::expected<void, Refusal>>,
                             TypedCommand<"note", Note, Note>, TypedQuery<"count", Count, std::size_t>, More...>;
using OldShopApi = ShopApiWith<1>;
using ShopApi = ShopApiWith<2, TypedCommand<"clear", Clear, void, 2>>;

template <std::uint32_t Release>
class Shop {
 public:
  std::size_t execute(const Stock<Release>& stock) {
    for (const Item<Release>& item : stock.items)
      items_[item.name] = item;
    return items_.size();
  }
  std::expected<Item<Release>, Refusal> execute(const Take& take) {
    const auto found = items_.extract(take.name);
    if (!found) return std::unexpected(Refusal::sold_out);
    return found.mapped();
  }
  std::expected<void, Refusal> execute(const TakeLater& take, const Command& command) {
    if (!ShopApiWith<Release>::schedule(command, take.timer, command.time(), Take{take.name}))
      return std::unexpected(Refusal::no_timer);
    return {};
  }
  Note execute(Note note) { return note; }
  void execute(Clear /*clear*/) {
    items_.clear();
    ++clearances_;
  }
  [[nodiscard]] std::size_t answer(Count /*count*/) const { return items_.size(); }

  void serialize(auto& archive) {
    archive(items_);
    if constexpr (Release >= 2) archive(since(2, clearances_));
  }

 private:
  std::map<std::string, Item<Release>> items_;
  int clearances_ = 0;
};

using OldShopMachine = TypedMachine<OldShopApi, Shop<1>>;
using ShopMachine = TypedMachine<ShopApi, Shop<2>>;

inline ByteView view_of(std::string_view text) { return std::as_bytes(std::span(text)); }

inline Reply execute(SimpleMachine& machine, std::string_view bytes, std::uint32_t version,
                     EntryKind kind = EntryKind::command) {
  return machine.execute({.index = Index(1),
                          .term = Term(1),
                          .kind = kind,
                          .bytes = view_of(bytes),
                          .envelope = {},
                          .context = {},
                          .version = version});
}

// Like a node, which executes only what `version_needed_for` has let pass. Otherwise the result is that function's message.
inline Reply check_and_execute(SimpleMachine& machine, std::string_view bytes, std::uint32_t version) {
  try {
    if (machine.version_needed_for(view_of(bytes)) > version) return "wrong version";
  } catch (const std::invalid_argument& refusal) {
    return refusal.what();
  }
  return execute(machine, bytes, version);
}

}  // namespace keel::test
