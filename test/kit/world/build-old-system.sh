#!/bin/sh
# Builds the files of a system that is as old as the release allows: a minimal Debian 11 with the glibc 2.34 of
# conda-forge's sysroot, which Red Hat's compiler built. It has none of the engines. /boot has Debian 12's cloud kernel.
# Only a guest can start its systemd.
#
#   build-old-system.sh DIRECTORY
#
# Needs root, debootstrap and micromamba, on x86-64.
set -eu
if [ -z "${IN_MOUNT_NAMESPACE:-}" ]; then IN_MOUNT_NAMESPACE=1 exec unshare --mount sh "$0" "$@"; fi
work=$1.partial
root=$work/root
rm -rf --one-file-system "$work"
mkdir -p "$work"
cd "$work"
debootstrap --variant=minbase --merged-usr --include=kmod,procps,systemd,dbus bullseye "$root"
rm "$root"/var/cache/apt/archives/*.deb
# RHEL and Amazon Linux have no apt, so Gantry must not need it.
rm "$root"/usr/bin/apt*

apt-get download "$(apt-cache depends linux-image-cloud-amd64 | awk '/Depends:/ { print $2; exit }')"
dpkg-deb --extract linux-image-*.deb kernel
mv kernel/boot/vmlinuz-* "$root/boot/vmlinuz"
mv "$(find kernel -maxdepth 3 -name modules)" "$root/usr/lib"
chroot "$root" depmod "$(ls "$root/usr/lib/modules")"

micromamba create --yes --quiet --override-channels --channel conda-forge --no-deps --prefix "$work/glibc" sysroot_linux-64=2.34
sysroot=$work/glibc/x86_64-conda-linux-gnu/sysroot
libraries=$root/usr/lib/x86_64-linux-gnu
rm "$libraries"/*-2.31.so
find "$libraries" -maxdepth 1 -xtype l -delete
cp --remove-destination "$sysroot"/lib64/*.so.* "$libraries"
cp --remove-destination "$sysroot/usr/bin/getconf" "$sysroot/usr/bin/ldd" "$root/usr/bin"
# This glibc looks for libraries in /lib64, also in a container that lacks the loader's cache.
rm -r "$root/usr/lib64"
ln -s lib/x86_64-linux-gnu "$root/usr/lib64"
chroot "$root" ldconfig

# The directory gets its name last, because its presence means that it is complete.
mv "$root" "$1"
rm -rf --one-file-system "$work"
