# What a cross build adds to the quick tier: the tests that read tests/golden, whose files were written on x86-64, and
# those of code that orders characters. sanitizers.cmake explains the variables.
string(JOIN "|" chosen_sources "${chosen_sources}" "unit/.*(released|golden)" "process/keelkv_upgrade_"
       "unit/stores/(storage/snapshot_f|sqlite/sqlite_snapshot_|rocksdb/rocksdb_equal_)" "unit/recipes/state_"
       "unit/server/replica/upgrade_" "unit/hosts/(groups/threads|ranges/rocksdb_hosts)_"
       "unit/apps/keelkv/(glob|script_prices|settings)_")
list(REMOVE_ITEM left_out_apps keelctl)
list(APPEND left_out_tests "Upgrade.Survives*" "Upgrade.NeverConverts*" "GlobSteps.*")  # too slow under QEMU
list(APPEND left_out_tests "GoogleTestVerification.*")  # other files instantiate the conformance suites

# QEMU translates the code again in each process.
set(run_as_one scenario unit_base unit_raft unit_wire unit_port unit_net unit_transport unit_node unit_jobs unit_layers)
set(patience 10)
