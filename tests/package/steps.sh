# For the scripts beside this one: a folder $work, which is removed at the end, and `step`.

die() { printf 'dev: %s\n' "$*" >&2; exit 1; }

work=$(mktemp -d /var/tmp/keel-package.XXXXXX)
trap 'rm -rf --one-file-system "$work"' EXIT

# step <what> <command...>: shows the command's output only if it fails
step() {
  printf '== %s\n' "$1" >&2
  "${@:2}" >"$work/log" 2>&1 || { tail -n 60 "$work/log" >&2; die "failed: $1"; }
}
