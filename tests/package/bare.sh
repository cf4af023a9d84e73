# shellcheck shell=bash
# For the scripts beside this one: `make_bare_debian` creates a Debian in $root, and the other functions use it.
# shellcheck source=steps.sh
. tests/package/steps.sh
export DEBIAN_FRONTEND=noninteractive HOME=/root LC_ALL=C.UTF-8
root=$work/root

# inside [unshare's options] <command...>: runs it in the new Debian; its processes and mounts end with it
inside() { unshare --mount --pid --fork --kill-child --root="$root" --wd=/root --mount-proc "$@"; }
install() { inside apt-get -q -y --no-install-recommends install "$@"; }
# in_venv <name> <command...>: as after that virtual environment's `activate`
in_venv() { inside env "PATH=/root/$1/bin:/usr/local/bin:/usr/bin" "${@:2}"; }

install_toolchain() {
  step "install GCC 16 and CMake" packaging/install-toolchain "$root"
  inside ldconfig
}

# repository_in <folder>: not a shallow clone, because Git 2.39 never finishes pip's partial clone of one
repository_in() {
  git init --quiet "$1" && git archive HEAD | tar -x -C "$1" && git -C "$1" add --all --force &&
    git -C "$1" -c user.name=check -c user.email=check@localhost commit --quiet --message Keel
}

# make_bare_debian <suite>
make_bare_debian() {
  ((EUID == 0)) || die "requires root, to create a Debian root directory and run commands in it (chroot, unshare)"
  local mirror
  # The machine's own source for Debian, if it has one. Otherwise debootstrap chooses.
  # shellcheck disable=SC2016  # apt's variables
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Identifier: Packages' 'Label: Debian' | sed -n 1p)
  step "create a bare Debian ($1)" unshare --mount debootstrap --variant=minbase "$1" "$root" ${mirror:+"$mirror"}
  step "read the package lists" inside apt-get -q update
}
