// Names and values, in a state machine that can be upgraded while its cluster serves. Version 1 has "set NAME VALUE",
// version 2 adds "erase NAME". Keel refuses that command until every member runs a release that knows it.
#pragma once

#include <keel/port/simple_machine.hpp>
#include <map>
#include <sstream>

class Registry : public keel::SimpleMachine {
 public:
  // `version`: the newest version that this release of the program knows.
  explicit Registry(std::uint32_t version) : version_(version) {}

  std::uint32_t machine_version() const override { return version_; }
  std::uint32_t version_needed_for(keel::ByteView command) const override {
    const std::string_view text(reinterpret_cast<const char*>(command.data()), command.size());
    if (text.starts_with("set ")) return 1;
    if (text.starts_with("erase ")) return 2;
    return version_ + 1;  // a later release may give it a meaning
  }

  std::string execute(const keel::Command& command) override {
    std::istringstream words{std::string(command.text())};
    std::string verb, name, value;
    words >> verb;
    if (verb == "set" && words >> name >> value) {
      values_[name] = value;
    } else if (verb == "erase" && command.version >= 2 && words >> name) {
      values_.erase(name);
    } else {
      return "unknown command";
    }
    return "OK";
  }

  std::optional<std::string> save() const override {
    std::string state;
    for (const auto& [name, value] : values_)
      state += name + " " + value + "\n";
    return state;
  }

  bool load(std::string_view state) override {
    std::istringstream words{std::string(state)};
    values_.clear();
    for (std::string name, value; words >> name >> value;)
      values_[name] = value;
    return true;
  }

  std::string get(const std::string& name) const { return values_.contains(name) ? values_.at(name) : "(none)"; }

 private:
  const std::uint32_t version_;
  std::map<std::string, std::string> values_;  // ordered, because equal states must give equal snapshots
};
