# A part of ./dev. Benchmarks, also against another commit.
# shellcheck shell=bash

# build_commit <commit>: builds the programs that benchmarks need, and prints their directory
build_commit() {
  local tree
  tree=$(tree_of "$1") || die "--against requires a commit, not '$1'"
  if [[ ! -x $tree/build/release/bin/keel-bench || ! -x $tree/build/release/bin/keelkv ]]; then
    (cd "$tree" && build_for_bench) || die "cannot build $1"
  fi
  printf '%s\n' "$PWD/$tree/build/release/bin"
}

# Configures each time, which also detects a newly installed gRPC.
build_for_bench() {
  cmake --preset release -DKEEL_WITH_{ROCKSDB,LMDB}=ON -DCMAKE_UNITY_BUILD=ON -DCMAKE_UNITY_BUILD_BATCH_SIZE=0 >/dev/null &&
    compile release keel-bench keelkv keelctl
}

# Only the comparisons with etcd and Redis need the packages in [bench]. Without these, keel-bench skips them.
bench() {
  local preset=release
  [[ ${1:-} != --profile ]] || { preset=profile; shift; }  # only first, because `counts` has a flag of that name
  [[ $preset != profile || " $*" != *" --against"* ]] || die "--against builds the other commit without a profile: omit --profile"
  [[ ${1:---against} != --against* ]] || set -- all --out build/bench "$@"
  case $1 in
    all | aims | etcd | reads | locks | redis | failover) need run speed use rocksdb lmdb bench ;;
    sustained) need run speed use rocksdb lmdb libraft ;;
    counts) need run speed use rocksdb lmdb counts ;;
    *) need run speed use rocksdb lmdb ;;
  esac
  local words=() other
  while (($#)); do
    [[ $1 != --against=* ]] || set -- --against "${1#*=}" "${@:2}"
    words+=("$1")
    if [[ $1 == --against ]]; then
      other=$(build_commit "${2:-}")
      words+=("$other")
      shift
    fi
    shift
  done
  if [[ $preset == profile ]]; then
    compile_with_profile profile KEEL_WITH_{SIM,ROCKSDB,LMDB}=ON -- keel-bench keelkv keelctl
  else
    build_for_bench
  fi
  exec "build/$preset/bin/keel-bench" "${words[@]}"
}
