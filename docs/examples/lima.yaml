# A Linux virtual machine for a local Gantry cluster on macOS; see docs/getting-started/lima-and-wsl2.md.
# This file follows Lima's documentation, but has not been run.
minimumLimaVersion: 2.0.0

base:
  - template:_images/debian-13

cpus: 4
memory: 4GiB
disk: 40GiB

# Gantry brings its own container runtime.
containerd:
  system: false
  user: false

# Lima itself gives the user subordinate IDs and a delegated cgroup, and forwards the ports on localhost.
# Gantry needs uidmap, a user session bus, and Node.js on arm64. The other packages are for the tutorial.
provision:
  - mode: system
    script: |
      #!/bin/sh
      set -eu
      [ ! -e /var/lib/gantry-provisioned ] || exit 0
      export DEBIAN_FRONTEND=noninteractive
      apt-get update
      apt-get install -y --no-install-recommends uidmap dbus-user-session nodejs npm git age curl openssl ca-certificates
      touch /var/lib/gantry-provisioned
