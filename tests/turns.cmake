# CI builds and runs one half of the tests at a time, with GCC or under ASan. KEEL_HALF, which is 0 or 1, counts when a tree
# is configured; without it, nothing is left out here. Half 0 has whatever half 1 does not name. The halves should take
# equally long.
set(unit "unit/([a-z]+/)?")
set(half_1 "${unit}(backup|jobs|keelkv|lmdb|node|ranges|recipes|rocksdb|sqlite|timers|typed|wire)/" "fuzz/[l-z]" "sim/")

if("$ENV{KEEL_HALF}" STREQUAL "0")
  list(APPEND left_out_sources ${half_1})
  set(with_scripts OFF)
elseif("$ENV{KEEL_HALF}" STREQUAL "1")
  string(JOIN "|" chosen_sources ${half_1})
endif()
