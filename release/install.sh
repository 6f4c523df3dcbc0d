#!/bin/sh
# Installs or removes the gantry command of a release. See usage() below.
#
# Invariant: the previous version works until one rename of the link `current`, and the new version has run by then.
set -eu

usage() {
  cat <<'END'
Usage: install.sh [OPTIONS] [COMMAND...]

Installs Gantry. A COMMAND such as "server" or "join HOST --token TOKEN" is then run as "gantry COMMAND".

  --from PLACE      the release archive, or the directory or URL that has it (default: the directory of this script)
  --version NUMBER  the version to take from PLACE, such as 0.3.0 (default: the only one there)
  --sha256 DIGEST   the archive's checksum (default: the one in the file SHA256SUMS beside the archive)
  --prefix DIR      where to install (default: /usr/local for root, and ~/.local for other users)
  --remove          remove Gantry; the data of volumes stays
END
}

fail() {
  echo "install.sh: $*" >&2
  exit 1
}

# Everything is in functions, so that a partial download of this script does nothing.
main() {
  from="" version="" sha256="" prefix="" remove=""
  while [ $# -gt 0 ]; do
    case $1 in
      -h | --help) usage && exit 0 ;;
      --remove) remove=1 && shift && continue ;;
      --*=*) option=${1%%=*} value=${1#*=} ;;
      --from | --version | --sha256 | --prefix)
        [ $# -gt 1 ] || fail "$1 needs a value"
        option=$1 value=$2
        shift
        ;;
      -*) option=$1 ;;
      *) break ;;
    esac
    case $option in
      --from) from=$value ;;
      --version) version=${value#v} ;;
      --sha256) sha256=$value ;;
      --prefix) prefix=$value ;;
      *) fail "unknown option $option; see --help. The flags of a command follow its name, as in: server --name prod" ;;
    esac
    shift
  done
  if [ -z "$prefix" ]; then
    if [ "$(id -u)" = 0 ]; then prefix=/usr/local; else prefix=$HOME/.local; fi
  fi
  case $prefix in /*) ;; *) prefix=$PWD/$prefix ;; esac
  home=$prefix/lib/gantry
  umask 022

  if [ -n "$remove" ]; then
    [ $# = 0 ] || fail "--remove takes no command, but got: $1"
    remove_gantry
  else
    install_gantry
    if [ $# -gt 0 ]; then exec "$prefix/bin/gantry" "$@"; fi
    advise
  fi
}

install_gantry() {
  case $(uname -s)-$(uname -m) in
    Linux-x86_64) platform=linux-x64 ;;
    Linux-aarch64) platform=linux-arm64 ;;
    *) fail "there is no release for $(uname -s) on $(uname -m); install the npm package to get the client" ;;
  esac
  if [ -e "$prefix/bin/gantry" ] && ! is_own_link "$prefix/bin/gantry"; then
    fail "$prefix/bin/gantry belongs to another installation; remove it first, for example with 'npm uninstall -g gantry'"
  fi
  # Minimal installations of RHEL 9 and Amazon Linux 2023 lack some of these.
  for program in tar gzip find flock; do
    command -v $program >/dev/null || fail "this script needs the program $program; install it with the system's package manager"
  done
  mkdir -p "$home" "$prefix/bin" || fail "cannot write to $prefix; run this script as root, or pass --prefix"
  exec 9<"$home"
  flock --nonblock 9 || fail "another installation into $prefix is running"
  # An installation that was killed may have left this directory behind.
  work=$home/.partial
  rm -rf "$work"
  trap 'rm -rf "$work"' EXIT
  trap 'fail "interrupted; run the same command again"' HUP INT TERM
  mkdir "$work" "$work/files" || fail "cannot write to $home; nothing was changed"

  fetch_archive
  unpack_archive
  switch_version
  rm -rf "$work"
  trap - EXIT HUP INT TERM
  exec 9<&-
  echo "installed Gantry $build as $prefix/bin/gantry"
}

is_own_link() {
  case $(readlink "$1") in "$home"/current/*) ;; *) return 1 ;; esac
}

# Prints the path of the file $1 of $place, after downloading it if necessary.
get() {
  case $place in
    http://* | https://*)
      if command -v curl >/dev/null; then
        curl --fail --silent --show-error --location --retry 3 --speed-limit 1 --speed-time 60 --output "$work/$1" "$place/$1"
      elif command -v wget >/dev/null; then
        wget --no-verbose --tries 3 --timeout 60 --output-document "$work/$1" "$place/$1"
      else
        fail "downloading needs curl or wget; install one, or pass a local file to --from"
      fi || fail "cannot download $place/$1 to $home ($(free_space) free); nothing was changed"
      echo "$work/$1"
      ;;
    *)
      [ -f "$place/$1" ] || fail "$place/$1 does not exist${2:-}"
      echo "$place/$1"
      ;;
  esac
}

free_space() {
  df -Pk "$home" | { read -r _ && read -r _ _ _ kib _ && echo "$((kib / 1024)) MB"; }
}

# Sets $archive to the path of the verified archive.
fetch_archive() {
  if [ -z "$from" ]; then
    [ -f "$0" ] || fail "pass --from with the location of the release; see --help"
    from=$(dirname "$0")
  fi
  case $from in
    *.tar.gz) place=$(dirname "$from") name=$(basename "$from") ;;
    *) place=${from%/} name=${version:+gantry-$version-$platform.tar.gz} ;;
  esac
  if [ -z "$sha256" ]; then
    sums=$(get SHA256SUMS "; put the release's SHA256SUMS beside the archive, or pass --sha256")
    if [ -z "$name" ]; then
      name=$(grep -o "gantry-[0-9.]*-$platform\.tar\.gz" "$sums") || fail "$place/SHA256SUMS lists no archive for $platform"
      [ "$(echo "$name" | wc -l)" = 1 ] || fail "$place has several versions; choose one with --version"
    fi
    sha256=$(tr -d '\r*' <"$sums" | while read -r sum file || [ -n "$sum" ]; do [ "$file" != "$name" ] || echo "$sum"; done)
    [ -n "$sha256" ] || fail "$place/SHA256SUMS does not list $name"
  fi
  [ -n "$name" ] || fail "with --sha256, also pass --version, or the archive itself to --from"
  archive=$(get "$name")
  found=$(sha256sum <"$archive" | cut -d' ' -f1)
  [ "$found" = "$(echo "$sha256" | tr A-F a-f)" ] ||
    fail "$name has the checksum $found, but should have $sha256; download it again. Nothing was changed"
}

# Unpacks the archive into $work/files, and sets $build to its version, such as 0.2.0+1a2b3c4.
unpack_archive() {
  if ! problem=$(LC_ALL=C tar -xzf "$archive" -C "$work/files" --strip-components=1 --no-same-owner 2>&1); then
    rm -rf "$work/files"
    case $problem in
      *"No space left"* | *"Wrote only"* | *"quota exceeded"*)
        fail "the disk of $home is full: it has $(free_space) free, and Gantry needs about 1 GB. Nothing was changed"
        ;;
      *) fail "cannot unpack $name: $(echo "$problem" | head -n 1). Nothing was changed" ;;
    esac
  fi
  manifest=$work/files/dist/engines/engines.json
  [ -f "$manifest" ] || fail "$name is not a release archive of Gantry. Nothing was changed"
  case $platform:$(cat "$manifest") in
    linux-x64:*'"amd64"'* | linux-arm64:*'"arm64"'*) ;;
    *) fail "$name is for another architecture; this machine needs the archive for $platform. Nothing was changed" ;;
  esac
  needed=$(sed 's/.*"glibc":"2\.\([0-9]*\)".*/\1/' "$manifest")
  glibc=$(getconf GNU_LIBC_VERSION 2>/dev/null) || glibc="none"
  [ "$(echo "$glibc" | cut -s -d. -f2)" -ge "$needed" ] 2>/dev/null ||
    fail "this release needs glibc 2.$needed or newer, and this machine has $glibc; use the npm package instead. Nothing was changed"
  missing=$(sed -n 's/.*"missing":\[\([^]]*\)\].*/\1/p' "$manifest" | sed 's/"//g; s/,/, /g')
  [ -z "$missing" ] || echo "install.sh: warning: $name is incomplete; install these programs yourself: $missing" >&2
  said=$("$work/files/bin/gantry" version --client 2>&1) ||
    fail "Gantry does not run on this machine: $said. Nothing was changed"
  build=$(echo "$said" | sed -n 's/^Client: v\([0-9.]*+[0-9a-z]*\).*/\1/p')
  [ -n "$build" ] || fail "'gantry version' of $name printed no version: $said. Nothing was changed"
  [ -z "$version" ] || [ "${build%+*}" = "$version" ] || fail "$name has the version ${build%+*}, not $version. Nothing was changed"
}

switch_version() {
  previous=$(readlink "$home/current") || previous=""
  # Each installation gets a directory of its own, so that installing a version again also repairs it.
  directory=$build-$(date +%s)-$$
  { sync --file-system "$work/files" && mv "$work/files" "$home/$directory" && ln -s "$directory" "$work/current"; } ||
    fail "cannot write to $home ($(free_space) free). Nothing was changed"
  mv -T "$work/current" "$home/current"
  remove_links -xtype l
  ln -sfn "$home/current/bin/gantry" "$prefix/bin/gantry"
  (cd "$home/current/share" && find . -type d) | while read -r path; do mkdir -p "$prefix/share/$path"; done
  cp -Rsf "$home/current/share/." "$prefix/share"
  # The previous version stays, because a local cluster may still run from it.
  for old in "$home"/[0-9]*; do
    [ "$old" = "$home/$directory" ] || [ "$old" = "$home/$previous" ] || rm -rf "$old"
  done
}

# Deletes the links into the installation that also pass the tests of find in the arguments.
remove_links() {
  for place in bin share/man/man1 share/bash-completion share/zsh share/fish; do
    [ ! -d "$prefix/$place" ] || find "$prefix/$place/" -maxdepth 2 -lname '*/lib/gantry/current/*' "$@" -delete
  done
}

advise() {
  case :$PATH: in *:"$prefix"/bin:*) ;; *) echo "Add $prefix/bin to your PATH." ;; esac
  if [ -f /etc/gantry/machine.json ]; then
    echo "The cluster still runs its own build. To upgrade it, run 'gantry upgrade'."
  else
    echo "Run 'gantry server' to create a cluster, 'gantry join' to join one, or 'gantry up' for a local one."
  fi
}

remove_gantry() {
  [ -d "$home" ] || fail "Gantry is not installed in $prefix"
  if [ -f /etc/gantry/machine.json ] && [ -w /etc/gantry ]; then
    fail "this machine is part of a cluster; first run 'gantry leave --keep-volumes', with --force on the last server"
  fi
  remove_links
  rm -rf "$home"
  echo "removed Gantry from $prefix"
  if [ -d /var/lib/gantry ]; then echo "The data in /var/lib/gantry stays."; fi
}

main "$@"
