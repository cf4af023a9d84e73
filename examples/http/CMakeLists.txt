# The HTTP service of docs/guide/http-service.md, in two releases. It needs cpp-httplib (Debian: libcpp-httplib-dev).
cmake_minimum_required(VERSION 4.4)
project(http LANGUAGES CXX)

find_package(keel REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(httplib REQUIRED IMPORTED_TARGET cpp-httplib)

foreach(release 1 2)
  add_executable(ledger${release} main.cpp)
  target_include_directories(ledger${release} PRIVATE release${release})
  target_compile_definitions(ledger${release} PRIVATE RELEASE=${release})
  target_link_libraries(ledger${release} PRIVATE keel::keel PkgConfig::httplib)
endforeach()

enable_testing()
add_test(NAME releases
         COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/releases_test.py" $<TARGET_FILE:ledger1> $<TARGET_FILE:ledger2>)
set_tests_properties(releases PROPERTIES TIMEOUT 200)
