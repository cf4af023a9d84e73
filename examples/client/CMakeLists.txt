# A replicated service, and a program outside its cluster that uses it over TCP.
cmake_minimum_required(VERSION 4.4)
project(client LANGUAGES CXX)

find_package(keel REQUIRED)
add_executable(stock_server server.cpp)
target_link_libraries(stock_server PRIVATE keel::keel)
add_executable(stock client.cpp)
target_link_libraries(stock PRIVATE keel::client)

enable_testing()
add_test(NAME stock COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/kill_test.py" $<TARGET_FILE:stock_server>
                            $<TARGET_FILE:stock>)
set_tests_properties(stock PROPERTIES TIMEOUT 120)
