# CI runs one half of the tests under ASan, by turns. Compiling takes most of its time, so the debug tree of the same run
# leaves out that half's unit tests and fuzz targets. KEEL_ASAN_TURN counts when a tree is configured; without it, nothing
# is left out here.
set(unit "unit/([a-z]+/)?")
set(units_0 "${unit}(access|asio|background|client|follow|guarantees|history|log|net|replica|storage)/" "fuzz/[a-k]")
set(units_1 "${unit}(backup|jobs|keelkv|lmdb|node|recipes|rocksdb|sqlite|timers|typed|wire)/" "fuzz/[l-z]")
# ASan runs too few of these to replace the debug tree.
set(partly_0 "process/" "${unit}groups/")
set(partly_1 "sim/" "${unit}ranges/")

set(turn "$ENV{KEEL_ASAN_TURN}")
if(turn MATCHES "^[01]$" AND KEEL_SANITIZE MATCHES "address")
  math(EXPR other "1 - ${turn}")
  list(APPEND left_out_sources ${units_${other}} ${partly_${other}})
elseif(turn MATCHES "^[01]$" AND NOT KEEL_SANITIZE)
  list(APPEND left_out_sources ${units_${turn}})
endif()
