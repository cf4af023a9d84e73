# A part of ./dev. The checks with other compilers, Pythons and processors, and beside the previous release.
# shellcheck shell=bash disable=SC2154  # ./dev sets the variables

# Delete build/newest-* to get later versions.
newest() {
  local compiler=gcc tools=$PWD/build/newest-tools wanted select=()
  case ${1:-} in
    gcc | clang) compiler=$1; shift ;;
  esac
  [[ ${1:-} != --filter || -z ${2:-} ]] || { select=(-R "$2"); shift 2; }
  (($# == 0)) || die "unexpected argument '$1'. Usage: ./dev newest [gcc|clang] [--filter REGEX]"
  need_tests
  mapfile -t wanted < <(packages conda-forge)
  from_conda_forge "$tools" "${wanted[@]}"
  # The tests that build the examples need these too.
  export CMAKE_PREFIX_PATH=$tools PKG_CONFIG_PATH=$tools/lib/pkgconfig LDFLAGS="-L$tools/lib -Wl,-rpath,$tools/lib"
  export CXXFLAGS="-isystem $tools/include"
  local driver=("$tools"/bin/*-linux-gnu-g++)
  [[ $compiler == gcc ]] || driver=("$tools/bin/clang++")
  cmake --preset debug -B "build/newest-$compiler" -DCMAKE_CXX_COMPILER="${driver[0]}" -DKEEL_BUILD_BENCH=OFF -DKEEL_WERROR=ON \
    -DLUA_INCLUDE_DIR="$tools/include" -DLUA_LIBRARY="$tools/lib/liblua.so" -DKEEL_PYTHON_PRELOAD="$tools/lib/libstdc++.so.6" \
    -DKEEL_LUA_BITOP="$(g++ -print-file-name=liblua5.1-bitop.a)" >&2
  "${huge_pages[@]}" cmake --build "build/newest-$compiler" --parallel "$jobs" >&2
  # A wheel from this tree would load its libraries from $tools, which python_wheel rightly refuses.
  test_tree "build/newest-$compiler" -E '^python_wheel$' "${select[@]}"
}

# Delete build/python-newest to get a later version.
python_tests() {
  local age wanted failed=()
  case $* in
    oldest | newest) ;;
    "") set -- oldest newest ;;
    *) die "unexpected arguments '$*'. Usage: ./dev python [oldest|newest]" ;;
  esac
  build debug keel_c keelctl
  for age; do
    mapfile -t wanted < <(packages "python-$age")
    from_conda_forge "$PWD/build/python-$age" "${wanted[@]}"
    say "$("build/python-$age/bin/python" --version)"
    # With SIGABRT, a test that hangs prints where it is.
    KEEL_LIBRARY=$PWD/build/debug/libkeel-c.so.1 PYTHONPATH=$PWD/python timeout --signal=ABRT 900 \
      "build/python-$age/bin/python" -B -X dev -m unittest discover -s tests/python -p '*_test.py' ||
      failed+=("$age")
  done
  ((${#failed[@]} == 0)) || die "the tests failed on this Python: ${failed[*]}"
}

arm64() {
  (($# == 0)) || die "unexpected argument '$1'. Usage: ./dev arm64"
  need run speed clang arm64
  local wanted
  mapfile -t wanted < <(packages arm64-gcc)
  from_conda_forge "$PWD/build/arm64-gcc" "${wanted[@]}"
  tests/arm64/sysroot
  tests/arm64/emulate true  # fails before the long build if it cannot work
  configure arm64
  compile arm64
  tests/arm64/emulate ctest --test-dir build/arm64 --parallel "$jobs" --progress --output-on-failure --no-tests=error
}

upgrade_check() {
  local old='' commit tree
  case ${1:-} in
    --old=?*) old=${1#*=}; shift ;;
    --old) old=${2:?--old requires a folder}; shift 2 ;;
  esac
  (($# == 0)) || die "unexpected argument '$1'. Usage: ./dev upgrade-check [--old FOLDER]"
  [[ ! -x $old/bin/keelkv || -z $old ]] || old+=/bin
  [[ -z $old || (-x $old/keelkv && -x $old/keelctl) ]] || die "--old: '$old' does not contain the programs keelkv and keelctl"
  # An installation has no Python package, so --old needs the commit too.
  commit=$(<tests/upgrade/old-commit)
  git cat-file -e "$commit^{commit}" || die "this checkout lacks commit $commit of the old release. Run git fetch --unshallow."
  build debug keelkv keelctl upgrade_host upgrade_shop keel_c
  [[ -z $old ]] || exec tests/upgrade/run build/debug/bin "$old" "$old/../include" "$old/.."
  say "Building the old release"
  tree=$(tree_of "$commit")
  (cd "$tree" && cmake --preset debug -DKEEL_{BUILD_TESTS,BUILD_BENCH,WITH_LMDB}=OFF -DKEEL_WITH_ROCKSDB=ON >/dev/null &&
    "${huge_pages[@]}" cmake --build build/debug --parallel "$jobs" --target keelkv keelctl keel_replica keel_rocksdb keel_c >&2) ||
    die "cannot build the old release"
  tests/upgrade/run build/debug/bin "$tree/build/debug/bin" "$tree/include" "$tree/build/debug"
}
