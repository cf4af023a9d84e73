# Installs Keel. `find_package(keel)` defines keel::keel and a target for each layer; `pkg-config keel` has the same
# libraries; `pkg-config keel-sqlite` also has keel::sqlite, and so on for each optional store. `pkg-config keel-c` has keel::c.
include(CMakePackageConfigHelpers)

get_property(layers GLOBAL PROPERTY KEEL_LAYERS)
if(NOT KEEL_WITH_SIM AND NOT BUILD_SHARED_LIBS)
  list(REMOVE_ITEM layers keel_trace)  # its headers are the simulator's
endif()
set(config_folder "${CMAKE_INSTALL_LIBDIR}/cmake/keel")
install(TARGETS ${layers} keel_conformance ${keel_interface_targets} EXPORT keelTargets
        ARCHIVE COMPONENT dev
        LIBRARY COMPONENT dev
        FILE_SET HEADERS COMPONENT dev)
install(EXPORT keelTargets NAMESPACE keel:: DESTINATION "${config_folder}" COMPONENT dev)

configure_package_config_file(cmake/keelConfig.cmake.in keelConfig.cmake INSTALL_DESTINATION "${config_folder}"
                              PATH_VARS CMAKE_INSTALL_LIBDIR CMAKE_INSTALL_INCLUDEDIR)
# Programs written for an earlier release keep working, so a request for that release is satisfied too.
write_basic_package_version_file(keelConfigVersion.cmake COMPATIBILITY AnyNewerVersion)
install(FILES "${PROJECT_BINARY_DIR}/keelConfig.cmake" "${PROJECT_BINARY_DIR}/keelConfigVersion.cmake"
              cmake/KeelBoost.cmake cmake/KeelSqlite.cmake
        DESTINATION "${config_folder}" COMPONENT dev)

# For static linking, each library must come before those that it uses.
set(keel_libraries)
foreach(layer IN LISTS layers)
  if(NOT layer MATCHES "^keel_(sim|trace|sqlite|rocksdb|lmdb)$")
    string(PREPEND keel_libraries "-l${layer} ")
  endif()
endforeach()
set(keel_tls_packages)
if(keel_has_tls)
  set(keel_tls_packages " libssl libcrypto")
endif()
file(RELATIVE_PATH up_to_prefix "/${CMAKE_INSTALL_LIBDIR}/pkgconfig" /)
configure_file(cmake/keel.pc.in keel.pc @ONLY)
install(FILES "${PROJECT_BINARY_DIR}/keel.pc" DESTINATION "${CMAKE_INSTALL_LIBDIR}/pkgconfig" COMPONENT dev)
function(keel_store_package store store_name store_package)
  if(TARGET keel_${store})
    configure_file(cmake/keel-store.pc.in keel-${store}.pc @ONLY)
    install(FILES "${PROJECT_BINARY_DIR}/keel-${store}.pc" DESTINATION "${CMAKE_INSTALL_LIBDIR}/pkgconfig" COMPONENT dev)
  endif()
endfunction()
keel_store_package(sqlite SQLite sqlite3)
keel_store_package(rocksdb RocksDB rocksdb)
keel_store_package(lmdb LMDB lmdb)

# The component dev has all that a program needs to build and run. The component c has only the library, to run one.
if(TARGET keel_c)
  install(TARGETS keel_c LIBRARY COMPONENT dev FILE_SET HEADERS COMPONENT dev)
  install(TARGETS keel_c LIBRARY COMPONENT c NAMELINK_SKIP EXCLUDE_FROM_ALL)
  configure_file(cmake/keel-c.pc.in keel-c.pc @ONLY)
  install(FILES "${PROJECT_BINARY_DIR}/keel-c.pc" DESTINATION "${CMAKE_INSTALL_LIBDIR}/pkgconfig" COMPONENT dev)
  install(DIRECTORY python/keel DESTINATION lib/python3/dist-packages COMPONENT python EXCLUDE_FROM_ALL
          PATTERN __pycache__ EXCLUDE)
endif()

# Builds what the component dev installs.
add_custom_target(libraries)
add_dependencies(libraries ${layers})
if(TARGET keel_c)
  add_dependencies(libraries keel_c)
endif()

if(KEEL_BUILD_APPS)
  install(FILES packaging/prometheus/keel.rules.yml packaging/grafana/keel.dashboard.json
          DESTINATION "${CMAKE_INSTALL_DATADIR}/keel" COMPONENT apps)
endif()

# Debian packages, built by ./dev package.
set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_COMPONENTS_ALL dev c python apps)
set(CPACK_PRE_BUILD_SCRIPTS "${PROJECT_SOURCE_DIR}/cmake/KeelSplitPackages.cmake")
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_MAINTAINER "The Keel project")
set(CPACK_DEBIAN_DEV_PACKAGE_NAME libkeel-dev)
set(CPACK_DEBIAN_DEV_PACKAGE_SECTION libdevel)
set(boost_package libboost${Boost_VERSION_MAJOR}.${Boost_VERSION_MINOR}-dev)
set(CPACK_DEBIAN_DEV_PACKAGE_DEPENDS "libkeel-c${keel_c_abi} (= ${PROJECT_VERSION}), ${boost_package}, libcereal-dev, libfmt-dev, libssl-dev")
set(CPACK_DEBIAN_DEV_PACKAGE_SUGGESTS  # for optional parts
    "libgtest-dev, libsqlite3-dev, librocksdb-dev, liblmdb-dev")
set(CPACK_COMPONENT_DEV_DESCRIPTION "Raft consensus engine for C++ programs: headers and libraries, which need GCC 16")
set(CPACK_DEBIAN_C_PACKAGE_NAME libkeel-c${keel_c_abi})
set(CPACK_DEBIAN_C_PACKAGE_SECTION libs)
set(CPACK_DEBIAN_C_PACKAGE_SHLIBDEPS ON)
set(CPACK_COMPONENT_C_DESCRIPTION "Raft consensus engine: the shared library for C and other languages")
set(CPACK_DEBIAN_PYTHON_PACKAGE_NAME python3-keel)
set(CPACK_DEBIAN_PYTHON_PACKAGE_SECTION python)
set(CPACK_DEBIAN_PYTHON_PACKAGE_ARCHITECTURE all)
set(CPACK_DEBIAN_PYTHON_PACKAGE_DEPENDS "libkeel-c${keel_c_abi} (>= ${PROJECT_VERSION}), python3 (>= 3.10)")
set(CPACK_COMPONENT_PYTHON_DESCRIPTION "Raft consensus engine: the Python package")
set(CPACK_DEBIAN_APPS_PACKAGE_NAME keelkv)
set(CPACK_DEBIAN_APPS_PACKAGE_SECTION database)
set(CPACK_DEBIAN_APPS_PACKAGE_SHLIBDEPS ON)
set(CPACK_COMPONENT_APPS_DESCRIPTION "Replicated key-value store for Redis clients, and the tools of the Keel project")
include(CPack)
