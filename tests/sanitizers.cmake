# What the presets asan-quick and tsan-quick leave out, to keep CI short. The presets asan and tsan leave out nothing of this,
# and a new test is in all four.
#
#   left_out_sources   regular expressions for the beginnings of paths in this folder; these files are not compiled
#   left_out_tests     GoogleTest patterns; these tests are not run
#   left_out_apps      programs that are not built
#   run_as_one         programs whose tests run in one process, because starting it takes longer than most of them
#   run_in_part        programs of whose tests one in eight runs, in one process; KEEL_SEED_BASE chooses which

set(unit "unit/([a-z]+/)?")

# These have neither threads nor bytes from outside, or the random runs go through the same code.
set(left_out_sources "${unit}(base|common|raft|port|sim|layers|keel-[a-z]+|keelctl)/" "scenario/")
set(run_as_one unit_guarantees unit_wire unit_node unit_jobs unit_storage unit_keelkv unit_client unit_rocksdb unit_lmdb)

if(KEEL_SANITIZE MATCHES "thread")
  list(APPEND left_out_sources
       # Only one thread.
       "sim/" "fuzz/" "${unit}(wire|node|jobs|client|access|guarantees|history|log|replays|rollouts|saves|start|timers)/[^/]*$" "${unit}(background|groups|ranges)/virtual_"
       "unit/client/follow/(executed|hosts|node)_" "unit/hosts/groups/group_world_" "unit/recipes/(random|state|virtual)_"
       "unit/stores/storage/(content_store|data_directory|log_check|memory|posix_io|sim_disk|snapshot|wal)_"
       "unit/runtime/asio/(limited_log|message_reader|stream_corpus|tcp_(bytes|conformance|options|refusal|silence))_"
       "unit/server/replica/(admin_request|admin_texts|cluster_watch|recover|report)_"
       "unit/server/calls/(admission|exactly_once|leader|order|session_levels)_"
       # The same tests run on a database that is instrumented.
       "unit/hosts/ranges/rocksdb_"
       # RocksDB is not instrumented.
       "unit/server/descriptors/rocksdb_"
       # TSan does not follow the child of a process that has threads.
       "unit/server/fork/"
       # The same threads as in the other tests of this store.
       "unit/stores/sqlite/sqlite_crash_")
  set(left_out_tests "Sim*" "PosixDiskLarge*" "*.TooManyBytesAreRefusedByName")

  # Of the simulator, the remaining tests need only the disk and the database of ranges.
  get_target_property(sources keel_sim SOURCES)
  list(FILTER sources INCLUDE REGEX "/sim_(disk|files|ranges)\\.cpp$")
  set_target_properties(keel_sim PROPERTIES SOURCES "${sources}")
else()
  # The random runs throw through SessionMachine, in whose landing pad the fast register allocator loses a pointer.
  target_compile_options(keel_port PRIVATE "SHELL:-mllvm -optimize-regalloc=1")
  # Whole clusters on virtual time take minutes here, and the debug tree runs all of these tests.
  set(run_in_part unit_groups unit_ranges unit_start)
  set(left_out_apps keelctl keel-sim keel-check keel-demo)
  list(APPEND left_out_sources
       # The tools.
       "process/(keelctl|shell_support|keelkv_(admin|for_life|machines|members|tls|trace|upgrade|users))_" "sim/(planted|schedule)_"
       # The same server with other networks, directories or clients.
       "process/keelkv_(directory|network|log|clients)_" "process/(name_server|routed_cluster)"
       # Crashes of databases, whose libraries are not instrumented.
       "process/(host|store)_power_" "${unit}(rocksdb|sqlite)/[a-z]+_crash_"
       # A flipped bit at every byte; the fuzzers and the random runs damage files too.
       "sim/damage_")
  set(left_out_tests
      # UBSan needs a descriptor, and these leave none.
      "*WaitsForADescriptor"
      # They repeat a few lines up to a limit or for a long time.
      "GlobSteps.*" "TransactionWork.GoesBy*" "*.ExpiredCommandsLeakNothing" "*.WhatItPromisesToHoldFits" "*.Benchmark*"
      "*.AClientWhoseReadsTakeLong*" "WalDamage.OfAnyByte*" "*.TooManyBytesAreRefusedByName" "*.AProducerThatIsTooFast*"
      # Its planted fault throws through a landing pad in which the fast register allocator of this preset loses a pointer.
      "GroupStorms.NoticeStaleReads"
      # They run the same code as other tests.
      "*DiskLarge*" "*DiskMiddle*" "*.AreTheSameTwice/*" "*AreFound" "Sessions.WithoutThem*" "Of/Seeds.Fixed/*")
  foreach(profile calm clock crash disk five lease network members)
    list(APPEND left_out_tests "Of/KeelkvProfiles.*/${profile}" "Fixed/LateData.*/${profile}")
  endforeach()
  # This check doubles the time of random runs. The other tests keep it.
  set(sim_properties ENVIRONMENT_MODIFICATION ASAN_OPTIONS=string_append::detect_stack_use_after_return=0)
endif()
