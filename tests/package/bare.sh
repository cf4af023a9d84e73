# shellcheck shell=bash
# For the scripts beside this one: `make_bare_debian` creates a Debian 12 in $root, and the other functions use it.
# shellcheck source=steps.sh
. tests/package/steps.sh
export DEBIAN_FRONTEND=noninteractive HOME=/root LC_ALL=C.UTF-8
root=$work/root

# inside [unshare's options] <command...>: runs it in the new Debian; its processes and mounts end with it
inside() { unshare --mount --pid --fork --kill-child --root="$root" --wd=/root --mount-proc "$@"; }
install() { inside apt-get -q -y --no-install-recommends install "$@"; }

make_bare_debian() {
  ((EUID == 0)) || die "requires root, to create a Debian root directory and run commands in it (chroot, unshare)"
  local sources mirror
  # The machine's own sources for Debian 12, which may be mirrors.
  # shellcheck disable=SC2016  # apt's variables
  sources=$(apt-get indextargets --format 'deb $(REPO_URI) $(CODENAME) $(COMPONENT)' 'Identifier: Packages' \
    'Origin: Debian' | grep ' bookworm') || die "apt has no source for Debian 12 (bookworm) on this machine"
  mirror=$(awk '$3 == "bookworm" { print $2; exit }' <<<"$sources")
  step "create a bare Debian 12 from $mirror" unshare --mount debootstrap --variant=minbase bookworm "$root" "$mirror"
  printf '%s\n' "$sources" >"$root/etc/apt/sources.list"
  step "read the package lists" inside apt-get -q update
}
