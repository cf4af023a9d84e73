# The etcd client. Without gRPC, a stub reports that it is missing. The sources are generated at configure time: protoc
# takes milliseconds, and clang-tidy then finds the headers without a build.
option(KEEL_BENCH_ETCD "Build the etcd client of keel-bench if gRPC is found" ON)

add_library(bench_etcd STATIC client.cpp absent.cpp)
target_include_directories(bench_etcd PRIVATE "${PROJECT_SOURCE_DIR}/apps" "${PROJECT_SOURCE_DIR}/src")
target_link_libraries(bench_etcd PUBLIC keel_base)

if(NOT KEEL_BENCH_ETCD OR KEEL_SANITIZE)  # gRPC is not instrumented
  return()
endif()
find_path(KEEL_GRPC_INCLUDE grpcpp/grpcpp.h)
find_program(KEEL_PROTOC protoc)
find_program(KEEL_GRPC_PLUGIN grpc_cpp_plugin)
set(parts KEEL_GRPC_INCLUDE KEEL_PROTOC KEEL_GRPC_PLUGIN)
set(libraries)
foreach(library grpc++ grpc gpr protobuf absl_synchronization)
  find_library(KEEL_LIB_${library} ${library})
  list(APPEND parts KEEL_LIB_${library})
  list(APPEND libraries "${KEEL_LIB_${library}}")
endforeach()
foreach(part IN LISTS parts)
  mark_as_advanced(${part})
  if(NOT ${part})
    message(STATUS "keel-bench: ${part} not found, building without the etcd benchmark (see [bench] in packages.txt)")
    return()
  endif()
endforeach()

set(generated "${CMAKE_CURRENT_BINARY_DIR}/generated")
file(MAKE_DIRECTORY "${generated}")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS etcd.proto)
if("${CMAKE_CURRENT_SOURCE_DIR}/etcd.proto" IS_NEWER_THAN "${generated}/etcd.grpc.pb.h")
  execute_process(
    COMMAND "${KEEL_PROTOC}" "--cpp_out=${generated}" "--grpc_out=${generated}"
            "--plugin=protoc-gen-grpc=${KEEL_GRPC_PLUGIN}" etcd.proto
    WORKING_DIRECTORY "${CMAKE_CURRENT_SOURCE_DIR}" COMMAND_ERROR_IS_FATAL ANY)
endif()
add_library(bench_etcd_api STATIC "${generated}/etcd.pb.cc" "${generated}/etcd.grpc.pb.cc")
target_compile_options(bench_etcd_api PRIVATE -w)
target_include_directories(bench_etcd_api SYSTEM PUBLIC "${generated}" "${KEEL_GRPC_INCLUDE}")
target_link_libraries(bench_etcd_api PUBLIC ${libraries})
target_compile_definitions(bench_etcd PRIVATE KEEL_BENCH_ETCD)
target_link_libraries(bench_etcd PRIVATE bench_etcd_api)
