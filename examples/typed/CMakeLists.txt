# Typed commands with Protobuf as a codec of your own, and in Python. examples/tutorial uses cereal.
cmake_minimum_required(VERSION 4.4)
project(typed LANGUAGES CXX)

find_package(keel REQUIRED)

enable_testing()
set(twice python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/twice_test.py")
add_test(NAME bank_in_python COMMAND ${twice} "${CMAKE_CURRENT_SOURCE_DIR}/bank.py" "bob has only 0 / ann has 10")
set_property(TEST bank_in_python PROPERTY ENVIRONMENT "KEEL_LIBRARY=$<TARGET_FILE:keel::c>"
                                                      "PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR}/../../python")

find_package(Protobuf)
if(Protobuf_FOUND)
  add_executable(tally tally.cpp)
  target_link_libraries(tally PRIVATE keel::keel protobuf::libprotobuf)
  add_test(NAME tally COMMAND ${twice} $<TARGET_FILE:tally> "visits: 2")
endif()
