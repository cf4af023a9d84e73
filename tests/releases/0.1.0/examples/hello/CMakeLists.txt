# A starter: copy this folder, rename the counter, and it is a replicated service of your own.
cmake_minimum_required(VERSION 3.25)
project(hello LANGUAGES CXX)

find_package(keel REQUIRED)
set(CMAKE_CXX_STANDARD 23)

add_executable(hello main.cpp)
target_link_libraries(hello PRIVATE keel::node keel::storage keel::transport keel::asio)

add_executable(server server.cpp)
target_link_libraries(server PRIVATE keel::node keel::storage keel::asio)

add_executable(counter_test counter_test.cpp)
target_link_libraries(counter_test PRIVATE keel::sim)

enable_testing()
add_test(NAME hello COMMAND hello)
set_tests_properties(hello PROPERTIES PASS_REGULAR_EXPRESSION "the sum is 42" TIMEOUT 60)
add_test(NAME counter COMMAND counter_test)
# A cluster of one, started twice on the same directory.
add_test(NAME server COMMAND sh -c "rm -rf data; \
  printf '40\n2\n' | ./server 1 data 127.0.0.1:0 && printf '1\n' | ./server 1 data 127.0.0.1:0")
set_tests_properties(server PROPERTIES PASS_REGULAR_EXPRESSION "42\n43" TIMEOUT 60)
