# Script: cmake -DBUILD=<build folder> -DVERSION=<Keel's version> -P version.cmake
# Checks which requests of find_package this release satisfies, and which a later release with the same rule would.
cmake_minimum_required(VERSION 3.25)
file(READ "${BUILD}/keelConfigVersion.cmake" rule)

# expect(<whether it is found> <installed version> <request>...)
function(expect wanted installed)
  set(folder "${BUILD}/versions/${installed}")
  string(REPLACE "${VERSION}" "${installed}" text "${rule}")
  file(WRITE "${folder}/keelConfigVersion.cmake" "${text}")
  file(WRITE "${folder}/keelConfig.cmake" "")
  unset(keel_DIR CACHE)
  find_package(keel ${ARGN} QUIET CONFIG PATHS "${folder}" NO_DEFAULT_PATH)
  if(NOT keel_FOUND EQUAL wanted)
    message(SEND_ERROR "find_package(keel ${ARGN}) with ${installed} installed: found is ${keel_FOUND}, expected ${wanted}")
  endif()
endfunction()

foreach(installed ${VERSION} 0.99.0 1.0.0 2.1.3)
  expect(1 ${installed} 0.1)
  expect(1 ${installed} 0.2)
  expect(1 ${installed} 0.2.0)
  expect(1 ${installed} ${installed} EXACT)
  expect(0 ${installed} 0.2.0 EXACT)
  expect(0 ${installed} 0.2...<0.3)
  expect(0 ${installed} 99.0)
endforeach()

# The vcpkg port is the only file that repeats the version.
file(READ "${CMAKE_CURRENT_LIST_DIR}/../../packaging/vcpkg/keel/vcpkg.json" port)
string(JSON port_version GET "${port}" version)
if(NOT port_version STREQUAL VERSION)
  message(SEND_ERROR "packaging/vcpkg/keel/vcpkg.json has version ${port_version}, expected ${VERSION}")
endif()
