#!/bin/sh
# Builds the disk of a freshly installed machine, with systemd and udev.
#
#   build-image.sh RELEASE FILE      RELEASE: bookworm, trixie or noble
#
# Needs root and debootstrap. The packages that Gantry needs are not installed. The guest has no route out, so
# they wait in an apt repository on its own disk.
set -eu
if [ -z "${IN_MOUNT_NAMESPACE:-}" ]; then IN_MOUNT_NAMESPACE=1 exec unshare --mount sh "$0" "$@"; fi
release=$1 disk=$2
case "$release" in
  bookworm | trixie) components=main ;;
  noble) components=main,universe ;;
  *) echo "build-image.sh: unknown release '$release' (known: bookworm, trixie, noble)" >&2; exit 2 ;;
esac
script=$(dirname "$0")/../../../cluster/system-packages.sh
# --list leaves out the optional packages, which `gantry server` installs too.
packages=$(sh "$script" --list node etcd wireguard port-filter | cut -d' ' -f2; awk '$1 == "prefer" { print $3 }' "$script")

# The tree is in memory, which is faster, and disappears with this mount namespace.
root=$disk.tree
mkdir -p "$root"
mount -t tmpfs -o mode=755 tmpfs "$root"
debootstrap --components="$components" "$release" "$root"

inside() { chroot "$root" env DEBIAN_FRONTEND=noninteractive LC_ALL=C "$@"; }
mount -t proc proc "$root/proc"
cp /etc/hosts "$root/etc/hosts"
printf '#!/bin/sh\nexit 101\n' >"$root/usr/sbin/policy-rc.d"
chmod +x "$root/usr/sbin/policy-rc.d"
inside apt-get update
# Debian's installer also installs the dynamically linked busybox, for the initramfs.
inside apt-get install -y --no-install-recommends busybox systemd-sysv udev dbus apt-utils curl
inside apt-get clean

repository=/srv/packages
mkdir -p "$root$repository/partial"
for package in $packages ufw libatomic1; do
  inside apt-get install -y --no-install-recommends --download-only -o Dir::Cache::archives=$repository "$package"
done
inside sh -c "cd $repository && apt-ftparchive packages . >Packages"
rm -rf "$root"/var/lib/apt/lists/* "$root"/etc/apt/sources.list.d/* "$root/usr/sbin/policy-rc.d"
echo "deb [trusted=yes] file:$repository ./" >"$root/etc/apt/sources.list"

echo Web1.Example.com >"$root/etc/hostname"
printf '127.0.0.1 localhost\n127.0.1.1 Web1.Example.com Web1\n' >"$root/etc/hosts"
rm -f "$root/etc/resolv.conf"
: >"$root/etc/resolv.conf"
echo '/dev/ubda / ext4 defaults 0 0' >"$root/etc/fstab"
# The addresses are reserved for documentation (RFC 5737).
cat >"$root/etc/systemd/network/10-ethernet.network" <<END
[Match]
Name=en*

[Network]
Address=198.51.100.10/24
Gateway=198.51.100.1
LinkLocalAddressing=no
END
inside systemctl enable systemd-networkd
inside systemctl mask systemd-timesyncd apt-daily.timer apt-daily-upgrade.timer

umount "$root/proc"
# The disk gets its name last, because its presence means that the image is complete.
rm -f "$disk.partial"
mke2fs -q -t ext4 -d "$root" "$disk.partial" 20G
mv "$disk.partial" "$disk"
umount "$root"
rmdir "$root"
