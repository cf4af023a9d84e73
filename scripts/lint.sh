# A part of ./dev. The linters, and the generated pages.
# shellcheck shell=bash disable=SC2154  # ./dev sets the variables

# shellcheck disable=SC2120  # ./dev passes its arguments
scenarios() {
  (($# == 0)) || die "unexpected argument '$1'. Usage: ./dev scenarios"
  need_node
  build quick scenario
  node tests/scenario/pages.mjs build/quick/bin/scenario tests/scenario build/scenarios || die "scenarios: see the error above"
  say "build/scenarios/README.md"
}

# Every type must have a comment. Functions and members need one only where the name does not say enough.
docs() {
  need docs
  mkdir -p build
  rm -rf build/site build/api.log
  docs/site/build.py --options || die "docs: see the error above"
  docs/site/build.py build/site build/api.log || die "docs: see the error above"
  [[ -e build/site/api/index.html ]] || die "docs: the site needs these packages: $(packages docs | xargs)"
  # The helpers that the reference leaves out need their comments too.
  printf '%s\n' '@INCLUDE = docs/Doxyfile' 'EXCLUDE =' 'HTML_OUTPUT = api-all' 'WARN_LOGFILE = build/api-all.log' | doxygen -
  ! sort -u build/api.log build/api-all.log | grep -E 'warning|error' |
    grep -vE 'Internal inconsistency|\((variable|function|friend|macro definition)\) of|\(typedef\) of (class|struct)' >&2 ||
    die "docs: see the warnings above"
  say "build/site/index.html"
}

# Texts about the past are exempt. Each line of the list is "pattern => what to write instead".
phrases() {
  ! sed -n '/^#/d; s/ => .*//p' tests/phrases.txt |
    git grep -nIEi -f - -- ':!CHANGELOG.md' ':!tests/phrases.txt' ':!tests/fuzz/corpus' >&2 ||
    die "tests/phrases.txt says what to write instead"
  ! git grep -nE '^[^/]*"[^"]*( --[a-z]|keelkv)' -- 'src/*pp' ':!src/sim' >&2 ||
    die "the library's messages name its options, and apps/common/option_names.cpp their flags"
}

lint() {
  need_tests clang lint
  local sources failed=()
  mapfile -t sources < <(git ls-files --cached --others --exclude-standard -- "${@:-.}" | grep -E '\.(hpp|cpp|h|c)$')
  [[ $(git ls-files --cached --others --exclude-standard -- "${@:-.}") ]] ||
    die "lint: git lists no such files. Is this a git checkout that belongs to you?"

  say "clang-format"
  ((${#sources[@]} == 0)) || clang-format-22 --dry-run -Werror "${sources[@]}" || failed+=(clang-format)

  say "phrases"
  (phrases) || failed+=(phrases)

  say "every public type has a comment"
  local options
  options=$(<docs/reference/options-and-limits.md)
  (docs) || failed+=(docs)
  if [[ $options != "$(<docs/reference/options-and-limits.md)" ]]; then
    echo "lint: docs/reference/options-and-limits.md lacked a header's comment and was updated: commit it" >&2
    failed+=(options)
  fi

  say "public headers are self-contained"
  tests/install/headers || failed+=(headers)

  say "clang-tidy, flake8, mypy, shellcheck"
  "${huge_pages[@]}" .ci/lint.py "$@" || failed+=(linters)
  (($#)) || tests/lint/check || failed+=(tests/lint/check)

  say "actionlint"
  (from_conda_forge "$PWD/build/actionlint" "$(packages workflows)" && build/actionlint/bin/actionlint) || failed+=(actionlint)

  say "layers"
  build quick unit_layers
  build/quick/bin/unit_layers --gtest_brief=1 || failed+=(layers)

  say "every scenario has a story"
  (scenarios) || failed+=(scenarios)

  ((${#failed[@]} == 0)) || die "lint: ${failed[*]} failed"
  say "lint: all clean"
}
