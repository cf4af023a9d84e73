# examples/zeromq and examples/grpc. They are slow to compile, so a run has one of them, which KEEL_SEED_BASE selects.
# KEEL_ALL_EXAMPLES=1 in the environment runs both.
set(turn_of_zeromq "${CMAKE_CURRENT_SOURCE_DIR}/releases/in-turn" 0 2)
set(turn_of_grpc "${CMAKE_CURRENT_SOURCE_DIR}/releases/in-turn" 1 2)

# Each can be copied alone, so both have the files that do not depend on the library.
add_test(NAME example_transports_share_files
         COMMAND diff --exclude=CMakeLists.txt --exclude=zeromq_transport.cpp --exclude=grpc_transport.cpp
                 --exclude=peer.proto zeromq grpc
         WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}/examples")

# Targets that are never built: they give clang-tidy one unit for each example, and gRPC's generated headers.
find_program(KEEL_PROTOC protoc)
find_program(KEEL_GRPC_PLUGIN grpc_cpp_plugin)
set(proto "${PROJECT_SOURCE_DIR}/examples/grpc/peer.proto")
set(generated "${CMAKE_CURRENT_BINARY_DIR}/grpc-example")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${proto}")
if(KEEL_PROTOC AND KEEL_GRPC_PLUGIN AND "${proto}" IS_NEWER_THAN "${generated}/peer.grpc.pb.h")
  file(MAKE_DIRECTORY "${generated}")
  execute_process(COMMAND "${KEEL_PROTOC}" "--cpp_out=${generated}" "--grpc_out=${generated}"
                          "--plugin=protoc-gen-grpc=${KEEL_GRPC_PLUGIN}" peer.proto
                  WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}/examples/grpc" COMMAND_ERROR_IS_FATAL ANY)
endif()
foreach(name zeromq grpc)
  file(GLOB sources CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/examples/${name}/*.cpp")
  add_library(lint_${name} OBJECT EXCLUDE_FROM_ALL ${sources})
  target_include_directories(lint_${name} SYSTEM PRIVATE "${generated}")
  target_link_libraries(lint_${name} PRIVATE keel_asio GTest::gtest)
endforeach()
