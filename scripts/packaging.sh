# A part of ./dev. Packages, and the checks of the deployment files.
# shellcheck shell=bash disable=SC2154  # ./dev sets the variables

# Delete build/manylinux* to get later versions of the libraries that the wheel contains.
wheel() {
  local wanted
  [[ $HOSTTYPE == x86_64 ]] || die "the manylinux wheel is built only on x86-64. For this system's wheel, run: pip wheel ."
  mapfile -t wanted < <(packages manylinux)
  from_conda_forge "$PWD/build/manylinux-tools" "${wanted[@]}"
  compile_with_profile manylinux -- keel_c wheel_keelctl
  rm -f build/packages/*.whl
  KEEL_BUILD_DIR=$PWD/build/manylinux PYTHONPATH=python/backend \
    "${huge_pages[@]}" build/manylinux-tools/bin/python -B -m keel_wheel.manylinux build/packages
  say build/packages/*.whl
}

debian_packages() {
  need rocksdb lmdb package docs
  configure package
  if grep -qs 'CMAKE_CXX_COMPILER_ID "GNU"' build/package/CMakeFiles/*/CMakeCXXCompiler.cmake; then
    compile_with_profile package -- all
  else
    say "The packages are built without a profile, which would require GCC."
    compile package
  fi
  rm -f build/packages/*.deb
  (cd build/package && cpack -B "$PWD/../packages") >&2
}

package() {
  case $* in
    "--check conan") need run; exec tests/package/conan ;;
    "--check vcpkg") need run; exec tests/package/vcpkg ;;
    --check | "--check deb" | "--check wheel") ((EUID == 0)) || die "package --check requires root: sudo ./dev package --check" ;;
    "" | deb | wheel) ;;
    *) die "unexpected arguments '$*'. Usage: ./dev package [--check] [deb|wheel], or ./dev package --check conan|vcpkg" ;;
  esac
  need run speed
  [[ $* == *wheel ]] || debian_packages
  [[ $* == *deb ]] || wheel
  [[ ${1:-} == --check ]] || return 0
  need package-check
  [[ $* == *wheel ]] || tests/package/check
  [[ $* != *deb ]] || return 0
  from_conda_forge "$PWD/build/old-libstdcxx" "$(packages old-libstdcxx)"
  tests/package/manylinux
  tests/package/wheel
}

deploy_check() {
  local programs='' groups=(deploy-tools) group wanted
  [[ ${1:-} != --bin=* ]] || set -- --bin "${1#*=}" "${@:2}"
  if [[ ${1:-} == --bin ]]; then
    programs=$(cd "$called_from" && realpath -m -- "${2:?--bin requires a folder}")
    [[ -x $programs/keelkv && -x $programs/keelctl ]] || die "--bin: '$2' does not contain the programs keelkv and keelctl"
    shift 2
  fi
  ((EUID == 0)) || die "deploy-check requires root, to make network namespaces and run servers as other users"
  if [[ $* == image ]]; then
    need package-check image-check
    exec tests/deploy/image ${programs:+"$programs"}
  fi
  need deploy-check
  [[ ${*:-kubernetes} != *kubernetes* ]] || groups+=(kubernetes-tools)
  for group in "${groups[@]}"; do
    mapfile -t wanted < <(packages "$group")
    from_conda_forge "$PWD/build/$group" "${wanted[@]}"
    PATH=$PWD/build/$group/bin:$PATH
  done
  [[ $programs ]] || build quick keelkv keelctl
  exec tests/deploy/check.py "${programs:-build/quick/bin}" "$@"
}
