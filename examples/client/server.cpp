// One of three servers that keep the stock of a shop: stock_server ID DIRECTORY
#include <charconv>
#include <iomanip>
#include <iostream>
#include <keel/replica/lite.hpp>
#include <sstream>

struct Stock : keel::SimpleMachine {
  // "cup 3" adds three cups and replies with their number.
  std::string execute(const keel::Command& command) override {
    const std::string text(command.text());
    const std::size_t space = std::min(text.find(' '), text.size());
    int pieces = 0;
    std::from_chars(text.data() + std::min(space + 1, text.size()), text.data() + text.size(), pieces);
    return std::to_string(number_of[text.substr(0, space)] += pieces);
  }
  // A query must not change the state, as operator[] would.
  int count(const std::string& item) const { return number_of.contains(item) ? number_of.at(item) : 0; }

  std::optional<std::string> save() const override {
    std::ostringstream out;
    for (const auto& [item, number] : number_of)
      out << std::quoted(item) << ' ' << number << '\n';
    return out.str();
  }
  bool load(std::string_view state) override {
    number_of.clear();
    std::istringstream in{std::string(state)};
    for (std::string item; in >> std::quoted(item);)
      in >> number_of[item];
    return in.eof();
  }

  std::map<std::string, int> number_of;
};

int main(int, char** argv) {
  const std::uint64_t id = std::stoull(argv[1]);
  Stock stock;
  auto replica = keel::Replica::open(
      {.cluster = "shop",
       .id = id,
       .members = {{1, "127.0.0.1:7201"}, {2, "127.0.0.1:7202"}, {3, "127.0.0.1:7203"}},
       .directory = argv[2],
       .clients = {.listen = "127.0.0.1:" + std::to_string(7210 + id),
                   .answer = [&](std::string_view item) { return std::to_string(stock.count(std::string(item))); }}},
      stock);
  if (!replica) {
    std::cerr << replica.error().message << "\n";
    return 1;
  }
  std::cin.get();  // runs until its input ends
}
