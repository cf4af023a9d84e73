// Prints the record of each form on one line, with semicolons for its line ends. Build it with a release's headers and
// its src/typed/schema.cpp and src/runtime/machine/schema.cpp.
#include "serialize_forms.hpp"

#include <algorithm>
#include <iostream>

#include "runtime/machine/schema.hpp"

int main() {
  using keel::SchemaComparison;
  for (const auto& form : keel::test::forms::describe_all()) {
    std::string record = SchemaComparison(form.schema, "", 1).extended(SchemaComparison::Scope::all, 1, keel::Index());
    std::ranges::replace(record, '\n', ';');
    std::cout << form.name << " " << record << "\n";
  }
}
