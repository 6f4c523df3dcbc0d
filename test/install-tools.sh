#!/bin/sh
# Installs the programs that the integration and end-to-end tests run. Exits quickly if all are installed.
# Installing Debian packages requires root. Programs that are missing or outdated in Debian are installed from conda-forge with
# micromamba, into a directory that vitest.config.ts appends to the PATH.
set -eu
cd "$(dirname "$0")/.."
sh cluster/system-packages.sh

tools=$PWD/node_modules/.cache/test-tools
packages="kubernetes-client=1.34.3 kubernetes-server=1.34.3 runc=1.4.1 minio-server=2025.01.20.14.49.07 traefik=3.7.1"
packages="$packages docker-compose=5.5.1 postgresql=16.14 cosign=3.0.4 kubernetes-helm=4.2.0 prometheus=2.34.0"
# Each version of Node.js and of Open MPI gets its own directory, which is not on the PATH.
nodes="22.22.3 24.16.0 25.8.2 26.10.0"
mpis="4.1.6 5.0.11"
[ "$(cat "$tools/.packages" 2>/dev/null)" != "$packages $nodes $mpis" ] || exit 0
if ! command -v micromamba >/dev/null; then
  echo "micromamba is not installed, so tests that need these programs are skipped: $packages" >&2
  exit 0
fi
echo "installing from conda-forge: $packages" >&2
rm -rf "$tools"
install() { # install DIRECTORY PACKAGE...
  micromamba create --yes --quiet --override-channels --channel conda-forge --prefix "$@" >/dev/null
}
# shellcheck disable=SC2086
install "$tools" $packages
for version in $nodes; do install "$tools/nodejs/$version" "nodejs=$version"; done
for version in $mpis; do install "$tools/openmpi/${version%%.*}" "openmpi=$version"; done
echo "$packages $nodes $mpis" >"$tools/.packages"
