# Tests of your own state machine in the simulator: a typed one, a scripted one, random runs that find a planted bug,
# whole replicas with an operator, and hosts with many groups.
cmake_minimum_required(VERSION 4.4)
project(simulator LANGUAGES CXX)

find_package(keel REQUIRED COMPONENTS sim)

add_executable(counter_test counter_test.cpp)
target_link_libraries(counter_test PRIVATE keel::sim)
add_executable(bank_test bank_test.cpp)
target_link_libraries(bank_test PRIVATE keel::sim)
add_executable(operator_test operator_test.cpp)
target_link_libraries(operator_test PRIVATE keel::sim)

enable_testing()
add_test(NAME counter COMMAND counter_test)
add_test(NAME bank COMMAND bank_test)
add_test(NAME operator COMMAND operator_test)
set_tests_properties(counter bank operator PROPERTIES TIMEOUT 240)

if(TARGET keel::keel)  # typed machines and hosts need a Keel built with Asio
  add_executable(shop_test shop_test.cpp)
  target_link_libraries(shop_test PRIVATE keel::sim keel::keel)
  add_test(NAME shop COMMAND shop_test)
  add_test(NAME forgetful_shop COMMAND shop_test forget)
  set_tests_properties(forgetful_shop PROPERTIES PASS_REGULAR_EXPRESSION "a field is not saved.*the query 'sales'")
  add_executable(groups_test groups_test.cpp)
  target_link_libraries(groups_test PRIVATE keel::sim)
  add_test(NAME groups COMMAND groups_test)
  set_tests_properties(groups PROPERTIES TIMEOUT 240)
endif()
