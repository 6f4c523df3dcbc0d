/**
 * The shell scripts that `gantry doctor --test` runs in its tasks. They need only the node's base system, busybox
 * and socat. Values reach them as positional parameters.
 */

export const echoPort = 7007;

/** Prints the token `$1`, and exits after `$2` seconds. */
export const idleScript = `trap exit TERM
echo "$1"
sleep "$2" & wait $!`;

/**
 * Also echoes TCP and UDP. A TCP response starts with the token, which proves who sent it. The listeners of an IP
 * family that the node lacks fail, which does not end the task.
 */
export const echoScript = `export TOKEN="$1"
for family in 4 6; do
  options=fork,reuseaddr
  [ $family = 4 ] || options=$options,ipv6only=1
  socat -t 5 -T 10 TCP$family-LISTEN:${echoPort},$options,backlog=128 SYSTEM:'echo $TOKEN; exec cat' &
  socat -b 65536 -T 2 UDP$family-RECVFROM:${echoPort},$options PIPE &
done
${idleScript}`;

export const volumePath = '/volume';

/** Writes the token `$1` to the disk, and reads it back. */
export const volumeScript = `set -e
echo "$1" > ${volumePath}/token
sync ${volumePath}/token
[ "$(cat ${volumePath}/token)" = "$1" ]`;

/**
 * `retry SECONDS COMMAND…` repeats a command until it succeeds, at least four times, and prints the output of the
 * last failure. `answers ADDRESS TOKEN` connects to an echo server. An IPv6 address must be in brackets.
 */
const functions = `retry() {
  end=$(($(date +%s) + $1)); shift; tries=0
  until output=$("$@" 2>&1); do
    tries=$((tries + 1))
    if [ $tries -ge 4 ] && [ $(date +%s) -ge $end ]; then echo "$output" >&2; return 1; fi
    sleep 0.3
  done
}
family() { case $1 in \\[*) echo 6;; *) echo 4;; esac; }
answers() {
  [ "$(socat -t 3 -T 3 - "TCP$(family "$1"):$1:${echoPort},connect-timeout=2" < /dev/null)" = "$2" ]
}`;

/** Fails unless the name `$1` resolves to the address `$2`. A new Service takes a moment to reach the node. */
export const dnsScript = `${functions}
resolves() {
  case $2 in *:*) type=aaaa;; *) type=a;; esac
  response=$(timeout 3 busybox nslookup -type=$type "$1" 2>&1)
  [ $? -ne 124 ] || response='no response from the DNS server'
  echo "$response" | grep -qxF "Address: $2" || { echo "$response"; return 1; }
}
retry 15 resolves "$1" "$2"`;

/** Fails unless the task with the token `$2` answers at the Service address `$1`. */
export const serviceScript = `${functions}
retry 15 answers "$1" "$2"`;

/**
 * Tests the path to the task with the address `$1` and the token `$2`, and prints the first step that fails:
 * `tcp`, `udp`, `mtu SIZE LARGEST` or `stream`. Otherwise it prints `ok SIZE`. SIZE is the task's MTU.
 *
 * Only a datagram is certain to cross the path as a full packet, because TCP negotiates smaller segments and
 * virtual links pass its batches unsplit. If a router reports a smaller MTU, as a VXLAN tunnel does, the kernel
 * fragments the next attempt. So the test fails only if packets are dropped silently.
 */
export const pathScript = `${functions}
address=$1 version=$(family "$1")
headers=$((version == 4 ? 28 : 48))
echoes() {
  bytes=$(($1 - headers))
  [ "$(socat -b 65536 -t $2 "OPEN:/dev/zero,readbytes=$bytes!!STDOUT" \\
    "UDP$version:$address:${echoPort},readbytes=$bytes" | wc -c)" -eq $bytes ]
}
streams() {
  [ "$(head -c 262144 /dev/zero | socat -t 3 -T 3 - "TCP$version:$address:${echoPort},connect-timeout=2" |
    tail -n +2 | wc -c)" -eq 262144 ]
}
mtu=$(busybox ip link show eth0 | sed -n 's/.* mtu \\([0-9]*\\) .*/\\1/p')
[ -n "$mtu" ] || exit 1
[ $mtu -le 65000 ] || mtu=65000
retry 8 answers "$1" "$2" || { echo tcp; exit; }
retry 4 echoes 100 1 || { echo udp; exit; }
if ! retry 5 echoes $mtu 1; then
  low=100 high=$mtu
  while [ $((high - low)) -gt 1 ]; do
    size=$(((low + high) / 2))
    if echoes $size 0.5 2> /dev/null; then low=$size; else high=$size; fi
  done
  echo mtu $mtu $low; exit
fi
retry 4 streams || { echo stream; exit; }
echo ok $mtu`;
