#!/bin/sh
# Installs the system packages that Gantry's components need. Without root or apt-get, names what is missing.
#
#   system-packages.sh [--list] [SET...]      default: node cri etcd build test
#
#   node  the container runtime: runc, conmon, and the tools for images, networking and cgroups
#   local-node  the same without the image registry and buildah, which a local cluster gets with its first build
#   gateway  slirp4netns, for the outbound traffic of a local cluster
#   rootless  what a local cluster needs beyond local-node when an ordinary user runs it
#   build  buildah, for `gantry build`
#   registry  the image registry, for the stored images of a local cluster
#   git   git, for `gantry app create --git` on a local cluster
#   cri   containerd, for `gantry up --driver cri`
#   etcd  the etcd server, for `gantry up --etcd`
#   wireguard  wg and wireguard-go, for the encrypted network between nodes
#   port-filter  nftables, for a server without containers
#   storage  Ceph, for `gantry storage enable`
#   vm    QEMU and virtiofsd, for the runtime handler gantry-vm
#   vm-kernel  a kernel for its guests
#   test  test dependencies: kubectl (any installed version is accepted), user-mode Linux (for cgroup v2
#         and systemd), an image registry, curl, rclone, a browser, a Java runtime, an ACME server, gVisor,
#         an NFS server, a C compiler, Prometheus, Patroni, Slurm
#   release-test  further dependencies of the release tests: PostgreSQL, MariaDB, Buildbot, RabbitMQ,
#         rsyslog, Snakemake, Open MPI, OpenLDAP, LemonLDAP::NG, a Java compiler, and the tools that build
#         and run a guest
#
#   --list  install nothing; print "PROGRAM PACKAGE" for each program of the sets
#
# Used by `gantry up`, `server`, `join`, `upgrade`, `build` and `doctor`, `npm test` and CI. Exits immediately and prints
# nothing if all packages are installed.
set -eu
list=""
if [ "${1:-}" = --list ]; then list=1; shift; fi
[ $# -gt 0 ] || set -- node cri etcd build test

# A release archive brings its programs (lib/engines.ts), so nothing is installed for it.
engines=${0%/*}/../dist/engines

# Keep the CNI directories in step with nodeagent/network/cni-plugins.ts.
installed() {
  case "$1" in
    cni/*)
      for directory in "$engines/cni" /usr/lib/cni /usr/libexec/cni /opt/cni/bin; do
        if [ -x "$directory/${1#cni/}" ]; then return 0; fi
      done
      return 1
      ;;
    lib/*) [ -x "/usr/libexec/${1#lib/}" ] || [ -x "/usr/$1" ] || [ -x "/usr/lib/qemu/${1#lib/}" ] ;;
    # For a package that has no program of its own.
    deb/*) [ "$(dpkg-query -W -f '${db:Status-Status}' "${1#deb/}" 2>/dev/null)" = installed ] ;;
    *) command -v "$1" >/dev/null 2>&1 ;;
  esac
}

programs="" packages="" services="" wants_kernel=""
need() { # need PROGRAM PACKAGE [SERVICES that the package starts]
  if [ -n "$list" ]; then
    echo "$1 $2"
  elif ! installed "$1"; then
    case "$programs " in *" $1 "*) return ;; esac
    programs="$programs $1" packages="$packages $2" services="$services${3:+ $3}"
  fi
}

# For a program that Gantry can do without. It is needed only where this script can install it.
prefer() { # prefer PROGRAM PACKAGE [SERVICE]
  if [ -z "$list" ] && command -v apt-get >/dev/null 2>&1 && [ "$(id -u)" = 0 ]; then need "$@"; fi
}

PATH="$PATH:/usr/local/sbin:/usr/sbin:/sbin:/usr/lib/google-cloud-sdk/bin:$engines/bin:$engines/fallback"
for set in "$@"; do
  case "$set" in
    node | local-node)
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
      need cni/bridge containernetworking-plugins
      need socat socat
      need sysctl procps
      need zstd zstd
      need xz xz-utils
      need haproxy haproxy haproxy
      prefer rsync rsync
      prefer mkfs.xfs xfsprogs
      prefer mkfs.ext4 e2fsprogs
      prefer restic restic
      # The task that deploys an Application runs the node's git.
      prefer git git
      prefer ssh openssh-client
      if [ "$set" = node ]; then
        prefer docker-registry docker-registry docker-registry
        prefer buildah buildah
      fi
      ;;
    gateway) prefer slirp4netns slirp4netns ;;
    rootless)
      need slirp4netns slirp4netns
      need newuidmap uidmap
      # An ordinary user cannot install these with the first build, so one command names them all.
      if [ -n "$packages" ]; then
        need buildah buildah
        need docker-registry docker-registry docker-registry
        need git git
        need rsync rsync
      fi
      ;;
    build)
      need buildah buildah
      installed crun || need runc runc
      ;;
    git) need git git ;;
    # Fedora's program has the name registry.
    registry) installed registry || need docker-registry docker-registry docker-registry ;;
    # containerd.service stays as the package sets it up: it takes no port, and Docker depends on it.
    cri) need containerd containerd ;;
    etcd) need etcd etcd-server etcd ;;
    port-filter) need nft nftables ;;
    # wireguard-go serves a kernel that has no WireGuard. Neither package starts a service.
    wireguard)
      need ip iproute2
      need nft nftables
      need wg wireguard-tools
      need wireguard-go wireguard-go
      ;;
    # Ceph's daemons have template units, which start nothing. Its crash reporter and smartd would start.
    storage)
      need ceph-crash ceph-base ceph-crash
      if command -v apt-get >/dev/null 2>&1; then need smartctl smartmontools smartmontools; fi
      need ceph-mon ceph-mon
      need ceph-mgr ceph-mgr
      need ceph-mds ceph-mds
      need ceph-osd ceph-osd
      need ceph-fuse ceph-fuse
      ;;
    vm)
      need qemu-system-x86_64 qemu-system-x86
      need modprobe kmod
      # Before QEMU 8, its own package has virtiofsd. The program is not on the PATH, so it is not listed.
      [ -n "$list" ] || grep -qsE '^VERSION_CODENAME=(bookworm|jammy)$' /etc/os-release || need lib/virtiofsd virtiofsd
      ;;
    vm-kernel) wants_kernel=1 ;;
    test)
      need kubectl kubernetes-client
      need age age
      need ufw ufw
      need strace strace
      need tcpdump tcpdump
      need linux.uml user-mode-linux
      need cc "gcc libc6-dev"
      need docker-registry docker-registry docker-registry
      need curl curl
      need rclone rclone
      need chromium chromium
      need java default-jre-headless
      need pebble pebble
      need nginx nginx nginx
      need dnsmasq dnsmasq-base
      need tinyproxy tinyproxy-bin
      need newuidmap uidmap
      need runsc runsc
      need modprobe kmod
      need systemctl systemd
      need gcc "gcc libc6-dev"
      need prometheus prometheus prometheus
      need prometheus-alertmanager prometheus-alertmanager prometheus-alertmanager
      need patroni "patroni python3-kubernetes" patroni
      need munged munge munge
      need slurmctld slurmctld slurmctld
      need slurmd slurmd slurmd
      need sbatch slurm-client
      # Only a guest runs the NFS server.
      need rpcbind rpcbind "rpcbind rpcbind.socket"
      need exportfs nfs-kernel-server "nfs-server nfs-kernel-server nfs-mountd nfs-blkmap nfsdcld"
      ;;
    release-test)
      need deb/postgresql postgresql postgresql
      need mariadbd mariadb-server mariadb
      need mariadb-backup mariadb-backup
      need buildbot buildbot buildbot
      need buildbot-worker buildbot-worker buildbot-worker
      need rabbitmq-server rabbitmq-server "rabbitmq-server epmd epmd.socket"
      need deb/rsyslog-kubernetes rsyslog-kubernetes rsyslog
      need deb/python3-grpcio python3-grpcio
      need snakemake snakemake
      need make make
      need iperf3 iperf3 iperf3
      need javac default-jdk-headless
      need deb/dbus-user-session dbus-user-session
      need modprobe kmod
      need qemu-system-x86_64 qemu-system-x86
      need mpicc openmpi-bin
      need deb/libopenmpi-dev libopenmpi-dev
      need slapd slapd slapd
      need ldapmodify ldap-utils
      # Without a web server, LemonLDAP::NG's package would install a service of its own.
      need nginx nginx nginx
      for package in liblemonldap-ng-portal-perl libnet-ldap-perl libio-string-perl libstring-random-perl \
        libio-socket-timeout-perl libgd-securityimage-perl libimage-magick-perl \
        libcrypt-openssl-bignum-perl libunicode-string-perl; do need "deb/$package" "$package"; done
      for program in debootstrap make flex bison bc; do need "$program" "$program"; done
      ;;
    *) echo "system-packages.sh: unknown set '$set' (known: node, local-node, gateway, rootless, cri, etcd, wireguard, storage, vm, vm-kernel, build, registry, git, test, release-test)" >&2; exit 2 ;;
  esac
done

# Unpacks Debian's current cloud kernel for virtual machines. Installing it would change what this machine boots. Other
# systems have no such package, and their guests boot the machine's own kernel. Keep the directory in step with
# nodeagent/runtime/oci/runtimes/vm/installation.ts.
unpack_guest_kernel() {
  if [ -z "$wants_kernel" ] || [ -n "$list" ] || [ "$(id -u)" != 0 ]; then return 0; fi
  directory=/usr/local/lib/gantry-guest-kernel
  package=$(LC_ALL=C apt-cache depends linux-image-cloud-amd64 2>/dev/null | awk '/Depends: linux-image/ { print $2; exit }')
  version=${package#linux-image-}
  if [ -z "$package" ] || [ -e "$directory/boot/vmlinuz-$version" ]; then return 0; fi
  echo "gantry: unpacking $package for virtual machines" >&2
  mkdir -p "${directory%/*}"
  draft=$(mktemp -d "$directory.XXXXXX")
  (
    cd "$draft" && apt-get download -qq -o APT::Sandbox::User=root "$package" && dpkg-deb --extract ./*.deb . && rm ./*.deb &&
      { [ -d lib ] || ln -s usr/lib lib; } && depmod --basedir . "$version" && chmod 755 .
  ) || {
    rm -rf "$draft"
    echo "gantry: could not unpack $package; run 'apt-get update' and try again" >&2
    # An earlier kernel still works.
    [ -d "$directory" ] || exit 1
    return 0
  }
  rm -rf "$directory"
  mv "$draft" "$directory"
}

if [ -z "$packages" ]; then
  unpack_guest_kernel
  exit 0
fi

if ! command -v apt-get >/dev/null 2>&1; then
  echo "gantry: missing programs:$programs" >&2
  echo "gantry: install them with this system's package manager" >&2
  exit 3
fi

has_systemd() { [ -d /run/systemd/system ]; }

# Gantry runs these programs itself, and a package's own service would take their ports. A service that
# exists before the package is installed belongs to the user, and is left alone.
new_services=""
for service in $services; do
  if [ -x "/etc/init.d/$service" ] && ! command -v systemctl >/dev/null 2>&1; then continue; fi
  [ -n "$(systemctl list-unit-files --no-legend "$service.service" 2>/dev/null)" ] ||
    new_services="$new_services $service"
done

if [ "$(id -u)" != 0 ]; then
  mask=""
  if [ -n "$new_services" ] && has_systemd; then mask="systemctl mask$new_services && "; fi
  echo "gantry: missing system packages:$packages" >&2
  echo "gantry: install them as root:  ${mask}apt-get install -y --no-install-recommends$packages" >&2
  exit 3
fi

echo "gantry: installing Debian packages, which can take a minute:$packages" >&2
log=$(mktemp)
trap 'rm -f "$log"' EXIT
# A mask, unlike a disabled unit, keeps the service from starting during this installation and after every
# upgrade of the package. It comes first, so that an interrupted installation leaves no service enabled.
masked=""
if [ -n "$new_services" ] && command -v systemctl >/dev/null 2>&1; then
  # Even with --quiet, systemctl remarks that the units do not exist yet.
  # shellcheck disable=SC2086
  if systemctl --quiet mask $new_services 2>"$log"; then
    masked=$new_services
    echo "gantry: masked the packages' own services, because Gantry runs these programs itself:$masked" >&2
  else
    tail -n 5 "$log" >&2
  fi
fi

# Ubuntu's needrestart would restart the services of the machine after the installation.
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
# On a machine that has just booted, automatic updates often hold the package lock.
# shellcheck disable=SC2086
install() { apt-get install -y -qq --no-install-recommends -o DPkg::Lock::Timeout=300 $packages; }
# A fresh machine has no package lists yet, so if the first attempt fails, update them and retry.
if ! install >"$log" 2>&1 && ! { apt-get update -qq && install; } >"$log" 2>&1; then
  tail -n 15 "$log" >&2
  echo "gantry: could not install:$packages" >&2
  # Each service has the name of its program.
  for service in $masked; do installed "$service" || systemctl --quiet unmask "$service"; done
  exit 1
fi

# Other init systems have no masks.
if [ -z "$masked" ]; then
  for service in $new_services; do
    [ -x "/etc/init.d/$service" ] || continue
    { update-rc.d "$service" disable && invoke-rc.d "$service" stop; } >"$log" 2>&1 || tail -n 5 "$log" >&2
  done
fi
unpack_guest_kernel
