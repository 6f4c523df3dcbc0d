#!/bin/sh
# Builds user-mode Linux from Debian's kernel source, because Debian's own build lacks nftables for IPv4 and IPv6.
#
#   build-kernel.sh FILE
#
# Needs apt-get, gcc, make, flex, bison and bc.
set -eu
kernel=$(realpath -m "$1") options=$(realpath "$(dirname "$0")/kernel.config")
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
cd "$scratch"
apt-get download "$(apt-cache depends linux-source | sed -n 's/^ *Depends: //p')"
dpkg-deb -x linux-source*.deb .
tar -xf usr/src/linux-source-*.tar.xz --strip-components 1 --exclude '*/drivers/gpu/*.[ch]'
make -s ARCH=um KCONFIG_ALLCONFIG="$options" allnoconfig
# Kconfig silently drops an option that it does not know, or whose dependencies are not met.
if grep '^CONFIG_' "$options" | grep -vxFf .config >&2; then
  echo "build-kernel.sh: warning: the kernel lacks these options" >&2
fi
make -s ARCH=um -j"$(nproc)" linux
mkdir -p "$(dirname "$kernel")"
strip -o "$kernel" linux
