# CI builds and runs one third of the tests at a time, with GCC or under ASan. KEEL_PART, which is 0, 1 or 2, counts when a
# tree is configured; without it, nothing is left out here. Part 0 has whatever the others do not name, and part 1 also has
# the examples, the pages and Python. The parts should take equally long.
set(unit "unit/([a-z]+/)?")
set(part_1 "${unit}(backup|jobs|keelkv|node|recipes|timers|typed|wire)/" "fuzz/[l-z]")
set(part_2 "${unit}(groups|lmdb|ranges|rocksdb|sqlite|start|storage)/" "sim/")

if("$ENV{KEEL_PART}" STREQUAL "0")
  list(APPEND left_out_sources ${part_1} ${part_2})
elseif("$ENV{KEEL_PART}" MATCHES "^[12]$")
  string(JOIN "|" chosen_sources ${part_$ENV{KEEL_PART}})
endif()
if("$ENV{KEEL_PART}" MATCHES "^[02]$")
  set(with_scripts OFF)
endif()
