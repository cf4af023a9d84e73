#include "sim/operator/load.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "sim/watched.hpp"

namespace keel::sim {

class Load::Callers : public std::enable_shared_from_this<Callers> {
 public:
  Callers(Site& site, std::vector<Server*> members) : site_(site), members_(std::move(members)) {}

  void start(std::size_t callers) {
    for (Server* member : members_)
      member->slow_down_machine(command_time);
    for (std::size_t caller = 0; caller < callers; ++caller)
      call_after(shortest_cycle * caller / callers);
  }
  void stop() {
    for (Server* member : std::exchange(members_, {}))
      member->slow_down_machine({});
  }

 private:
  static constexpr Duration timeout = std::chrono::seconds(3);

  void call_after(Duration pause) {
    site_.later(std::max(pause, Duration()), [self = shared_from_this()] { self->call(); });
  }

  void call() {
    if (members_.empty()) return;
    const std::uint64_t number = site_.new_command_number();
    Server& server = *members_[number % members_.size()];
    if (!server.runs()) return call_after(shortest_cycle);
    const std::string text = fmt::format("load{}+={:x<{}}", number % 8, "", command_bytes);
    const std::vector<std::byte> marked = mark(number, as_bytes(text));
    server.submit(std::string(as_text(marked)), number % 7 < 3 && server.has_sessions(), timeout,
                  [self = shared_from_this(), &ledger = server.ledger(), number,
                   begun = site_.now()](const Result<Applied>& result) {
                    self->record(ledger, number, result);
                    self->call_after(begun + shortest_cycle - self->site_.now());
                  });
  }

  void record(Ledger& ledger, std::uint64_t number, const Result<Applied>& result) {
    if (result) {
      site_.journal().count("commands: of the load acknowledged");
      ledger.acknowledged(number, *result);
    } else if (outcome_of(result.error().code) != Outcome::unknown) {
      ledger.refused(number, result.error());
    }
  }

  Site& site_;
  std::vector<Server*> members_;  // empty: the load has ended
};

Load::Load(Site& site, std::vector<Server*> members, std::size_t callers)
    : callers_(std::make_shared<Callers>(site, std::move(members))) {
  callers_->start(callers);
}

Load::~Load() { callers_->stop(); }

}  // namespace keel::sim
