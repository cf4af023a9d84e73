# Builds the manual, and installs it in MANUAL_DESTINATION. It runs at each installation, so it never installs an outdated
# site, and a build that installs nothing does not wait for it.
cmake_path(SET generator NORMALIZE "${CMAKE_CURRENT_LIST_DIR}/../docs/site/build.py")
# Debian's MkDocs is visible only to Debian's Python.
find_program(manual_python python3 HINTS /usr/bin NO_CACHE)
if(NOT manual_python OR NOT EXISTS "${CMAKE_CURRENT_LIST_DIR}/../examples")
  message(NOTICE "The manual's site is not installed, because that needs python3 and a whole checkout.")
  return()
endif()

# Root may run this, and must leave no files in the user's build tree.
execute_process(COMMAND mktemp -d OUTPUT_VARIABLE manual_work OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
execute_process(COMMAND "${manual_python}" "${generator}" "${manual_work}/site" RESULT_VARIABLE manual_status)
if(manual_status EQUAL 0)
  file(INSTALL "${manual_work}/site/" DESTINATION "${MANUAL_DESTINATION}" MESSAGE_NEVER)
else()
  message(WARNING "The manual's site is not installed, because ${generator} has failed.")
endif()
file(REMOVE_RECURSE "${manual_work}")
