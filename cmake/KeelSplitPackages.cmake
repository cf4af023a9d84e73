# Script for CPack. The component dev has libkeel-c, so that installing it is enough. But a file belongs to one Debian package.
file(GLOB_RECURSE libraries "${CPACK_TEMPORARY_DIRECTORY}/dev/libkeel-c.so.*")
if(libraries)
  file(REMOVE ${libraries})
endif()
