#!/bin/sh
# Installs the system packages that Gantry's components need. Without root or apt-get, prints the install command.
#
#   system-packages.sh [node] [cri] [etcd] [test]      default: all of them
#
#   node  the container runtime: runc, conmon, and the tools for images, networking and cgroups
#   cri   containerd, for `gantry up --driver cri`
#   etcd  the etcd server, for `gantry up --etcd`
#   test  test dependencies: kubectl (any installed version is accepted), user-mode Linux (for cgroup v2
#         and systemd), an image registry, curl, a browser, a Java runtime, an ACME server, Redis
#
# Used by `gantry up`, `npm test` and CI. Exits immediately and prints nothing if all packages are installed.
set -eu
[ $# -gt 0 ] || set -- node cri etcd test

missing=""
need() { # need COMMAND PACKAGE
  command -v "$1" >/dev/null 2>&1 || missing="$missing $2"
}

PATH="$PATH:/usr/sbin:/sbin:/usr/lib/google-cloud-sdk/bin"
for set in "$@"; do
  case "$set" in
    node)
      need runc runc
      need conmon conmon
      need umoci umoci
      need skopeo skopeo
      need cgcreate cgroup-tools
      need busybox busybox-static
      need ip iproute2
      need nft nftables
      need conntrack conntrack
      need iptables iptables
      need /usr/lib/cni/bridge containernetworking-plugins
      need socat socat
      need sysctl procps
      need zstd zstd
      need xz xz-utils
      need haproxy haproxy
      ;;
    cri) need containerd containerd ;;
    etcd) need etcd etcd-server ;;
    test)
      need kubectl kubernetes-client
      need linux.uml user-mode-linux
      need docker-registry docker-registry
      need curl curl
      need chromium chromium
      need java default-jre-headless
      need pebble pebble
      need redis-server redis-server
      need modprobe kmod
      need systemctl systemd
      ;;
    *) echo "system-packages.sh: unknown set '$set' (known: node, cri, etcd, test)" >&2; exit 2 ;;
  esac
done
[ -n "$missing" ] || exit 0

line="apt-get install -y --no-install-recommends$missing"
if [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null 2>&1; then
  echo "gantry: installing Debian packages, which can take a minute:$missing" >&2
  export DEBIAN_FRONTEND=noninteractive
  log=$(mktemp)
  # A fresh machine has no package lists yet, so if the first attempt fails, update them and retry.
  # shellcheck disable=SC2086
  if ! apt-get install -y -qq --no-install-recommends $missing >"$log" 2>&1; then
    if ! { apt-get update -qq && apt-get install -y -qq --no-install-recommends $missing; } >"$log" 2>&1; then
      tail -n 15 "$log" >&2
      echo "gantry: could not install:$missing" >&2
      exit 1
    fi
  fi
  rm -f "$log"
  exit 0
fi
echo "gantry: missing system packages:$missing" >&2
echo "gantry: install them as root:  $line" >&2
exit 3
