# Links all but glibc, libgcc_s and SQLite into the wheel's libkeel-c and keelctl. src/c/exports.map hides it from the
# rest of the process. libgcc_s stays shared, because glibc unwinds an exiting thread with the system's copy.
list(APPEND CMAKE_MODULE_PATH "${CMAKE_CURRENT_LIST_DIR}")
set(OPENSSL_USE_STATIC_LIBS ON)
add_compile_definitions(FMT_HEADER_ONLY)
add_compile_options("-ffile-prefix-map=${PROJECT_SOURCE_DIR}/=")
add_link_options(-static-libstdc++ LINKER:--as-needed)
add_link_options(LINKER:--undefined=__cxa_pure_virtual)  # a weak reference alone takes nothing from an archive

function(keel_add_private_libraries)
  add_library(private_libraries OBJECT "${CMAKE_CURRENT_FUNCTION_LIST_DIR}/private_openssl.cpp"
                                       "${CMAKE_CURRENT_FUNCTION_LIST_DIR}/private_sqlite.cpp")
  target_include_directories(private_libraries PRIVATE src)
  target_link_libraries(private_libraries PRIVATE keel_port OpenSSL::Crypto keel::system_sqlite)
  target_link_libraries(keel_c PRIVATE private_libraries)
  target_link_libraries(keelctl PRIVATE private_libraries)
endfunction()
cmake_language(DEFER CALL keel_add_private_libraries)
