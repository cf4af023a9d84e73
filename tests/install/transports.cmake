# The two variants of examples/transports. They are slow to compile, so a run has one of them, which KEEL_SEED_BASE selects.
# KEEL_ALL_EXAMPLES=1 in the environment runs both.
set(folder "${PROJECT_SOURCE_DIR}/examples/transports")
set(in_turn "${CMAKE_CURRENT_SOURCE_DIR}/install/in-turn")
keel_example(zeromq "${folder}" THROUGH "${in_turn}" 0 2)
# ./dev newest has no gRPC, because conda-forge's would hold OpenSSL at an older version.
find_file(KEEL_GRPC_HEADER grpcpp/grpcpp.h PATHS ${CMAKE_CXX_IMPLICIT_INCLUDE_DIRECTORIES} NO_DEFAULT_PATH)
if(KEEL_GRPC_HEADER)
  keel_example(grpc "${folder}" THROUGH "${in_turn}" 1 2 OPTIONS -DTRANSPORT=grpc)
endif()

# Targets that are never built: they give clang-tidy one unit for each variant, and gRPC's generated headers.
find_program(KEEL_PROTOC protoc)
find_program(KEEL_GRPC_PLUGIN grpc_cpp_plugin)
set(proto "${folder}/peer.proto")
set(generated "${CMAKE_CURRENT_BINARY_DIR}/grpc-example")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${proto}")
if(KEEL_PROTOC AND KEEL_GRPC_PLUGIN AND "${proto}" IS_NEWER_THAN "${generated}/peer.grpc.pb.h")
  file(MAKE_DIRECTORY "${generated}")
  execute_process(COMMAND "${KEEL_PROTOC}" "--cpp_out=${generated}" "--grpc_out=${generated}"
                          "--plugin=protoc-gen-grpc=${KEEL_GRPC_PLUGIN}" peer.proto
                  WORKING_DIRECTORY "${folder}" COMMAND_ERROR_IS_FATAL ANY)
endif()
file(GLOB sources CONFIGURE_DEPENDS "${folder}/*.cpp")
list(REMOVE_ITEM sources "${folder}/grpc_transport.cpp")
add_library(lint_zeromq OBJECT EXCLUDE_FROM_ALL ${sources})
add_library(lint_grpc OBJECT EXCLUDE_FROM_ALL "${folder}/grpc_transport.cpp")
foreach(name zeromq grpc)
  target_include_directories(lint_${name} SYSTEM PRIVATE "${generated}")
  target_link_libraries(lint_${name} PRIVATE keel_asio GTest::gtest)
endforeach()
