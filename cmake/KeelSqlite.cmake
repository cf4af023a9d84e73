# Defines keel::system_sqlite, after find_package(SQLite3). CMake 4.3 has renamed SQLite's target, and a program may use
# another CMake than the one that built Keel.
foreach(keel_sqlite_target IN ITEMS SQLite3::SQLite3 SQLite::SQLite3)
  if(TARGET ${keel_sqlite_target} AND NOT TARGET keel::system_sqlite)
    add_library(keel::system_sqlite INTERFACE IMPORTED)
    target_link_libraries(keel::system_sqlite INTERFACE ${keel_sqlite_target})
  endif()
endforeach()
