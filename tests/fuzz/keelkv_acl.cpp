// The rules of ACL SETUSER, one in each line. A rule that is refused changes nothing, and the stored text means the same as the
// rules that it was made of.
#include <cstdint>
#include <cstdlib>
#include <string_view>
#include <vector>

#include "core/base/words.hpp"
#include "keelkv/commands/acl_rules.hpp"
#include "keelkv/commands/command_table.hpp"
#include "keelkv/server/user_edit.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using keelkv::AclRules;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  std::vector<std::string_view> words;
  AclRules rules;
  for (std::string_view rest = input; !rest.empty();) {
    words.push_back(keel::take_item(rest, '\n'));
    const AclRules before = rules;
    if (!rules.apply(words.back()) && rules != before) std::abort();
  }
  if (AclRules::from_text(rules.text()) != rules) std::abort();
  const AclRules stored = AclRules::from_text(input);
  if (AclRules::from_text(stored.text()) != stored) std::abort();
  (void)keelkv::UserEdit::parse("user", words);

  words.insert(words.begin(), {"mget", "key"});
  (void)rules.denial(*keelkv::CommandTable::get().find("mget"), words);
  return 0;
}
