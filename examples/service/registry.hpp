// Names and values, in a state machine that can be upgraded while its cluster serves. Version 1 has "set NAME VALUE",
// version 2 adds "erase NAME". The version in force is part of the state, so all replicas switch at the same command.
#pragma once

#include <keel/port/simple_machine.hpp>
#include <map>
#include <sstream>
#include <stdexcept>

class Registry : public keel::SimpleMachine {
 public:
  // `newest`: the newest version that this release of the program knows.
  explicit Registry(int newest) : newest_(newest) {}

  std::string execute(const keel::Command& command) override {
    std::istringstream words{std::string(command.text())};
    std::string verb, name, value;
    words >> verb;
    if (int version = 0; verb == "enable" && words >> version) {
      // Stopping is better than going on with another state than the other replicas.
      if (version > newest_) throw std::runtime_error("the cluster needs a newer release of this program");
      version_ = std::max(version_, version);
    } else if (verb == "set" && words >> name >> value) {
      values_[name] = value;
    } else if (verb == "erase" && version_ >= 2 && words >> name) {
      values_.erase(name);
    } else {
      return "unknown command";
    }
    return "OK";
  }

  std::optional<std::string> save() const override {
    std::string state = std::to_string(version_) + "\n";
    for (const auto& [name, value] : values_)
      state += name + " " + value + "\n";
    return state;
  }

  bool load(std::string_view state) override {
    std::istringstream words{std::string(state)};
    if (!(words >> version_) || version_ > newest_) return false;
    values_.clear();
    for (std::string name, value; words >> name >> value;)
      values_[name] = value;
    return true;
  }

  std::string get(const std::string& name) const { return values_.contains(name) ? values_.at(name) : "(none)"; }

 private:
  const int newest_;
  int version_ = 1;
  std::map<std::string, std::string> values_;  // ordered, because equal states must give equal snapshots
};
