#include "server/group/directory_plan.hpp"

#include <array>

#include "decision_table.hpp"
#include "stores/storage/snapshot/snapshot_format.hpp"

namespace keel::test {
namespace {

TEST(DirectoryPlan, EachDirectoryHasOneVerdict) {
  // clang-format off
  const DecisionTable table(
       "log     store  wal  joins  file                 genesis     ", {
      {"closed  yes    *    *      *                    *           ", "resume"},
      {"closed  no     yes  *      *                    *           ", "resume"},
      {"closed  no     no   *      moved-log            *           ", "invalid: this replica has had data"},
      {"closed  no     no   no     snapshot|next-index  *           ", "invalid: this replica has had data"},
      {"closed  no     no   yes    snapshot|next-index  *           ", "resume"},
      {"closed  no     no   yes    identity             *           ", "resume"},
      {"closed  no     no   no     identity             same|unknown", "resume"},
      {"closed  no     no   no     identity             other       ", "wrong_cluster: this directory was created"},
      {"empty   yes    yes  *      *                    *           ", "invalid: this directory has a write-ahead"},
      {"empty   yes    no   no     moved-log            *           ", "invalid: this replica has had data"},
      {"empty   yes    no   no     snapshot|next-index  *           ", "invalid: this replica has had data"},
      {"empty   yes    no   no     identity             unknown     ", "ask"},
      {"empty   yes    no   no     identity             other       ", "wrong_cluster: this directory was created"},
      {"empty   yes    no   no     identity             same        ", "join"},
      {"empty   yes    no   yes    *                    unknown     ", "ask"},
      {"empty   yes    no   yes    *                    other       ", "wrong_cluster: this directory was created"},
      {"empty   yes    no   yes    *                    same        ", "join"},
      {"empty   no     *    no     moved-log            *           ", "invalid: this replica has had data"},
      {"empty   no     *    no     snapshot|next-index  *           ", "invalid: this replica has had data"},
      {"empty   no     *    no     identity             unknown     ", "ask"},
      {"empty   no     *    no     identity             other       ", "wrong_cluster: this directory was created"},
      {"empty   no     *    no     identity             same        ", "join"},
      {"empty   no     *    yes    *                    unknown     ", "ask"},
      {"empty   no     *    yes    *                    other       ", "wrong_cluster: this directory was created"},
      {"empty   no     *    yes    *                    same        ", "join"},
  });
  // clang-format on
  table.check([](const DecisionTable::Case& is) -> std::string {
    std::vector<std::string> names{is.at("file") == "snapshot" ? snapshot_name(1) : is.at("file")};
    if (is.at("wal") == "yes") names.emplace_back("vote");
    DirectoryFacts facts{{.uses_store = is.at("store") == "yes"}, classify_files(names)};
    facts.can_join = is.at("joins") == "yes";
    if (is.at("genesis") == "same") facts.genesis = GenesisFit::same;
    if (is.at("genesis") == "other") facts.genesis = GenesisFit::other;
    facts.is_log_empty = is.at("log") == "empty";
    const auto step = plan_opening(facts);
    if (!step) return DecisionTable::text_of(step.error());
    return std::array{"resume", "ask", "join"}.at(static_cast<std::size_t>(*step));
  });
}

}  // namespace
}  // namespace keel::test
