# Starts the server once its volume has room. A queue exits when it cannot write its log, and after repeated exits
# its restart would be delayed for minutes, even if the volume has grown.
set -eu
trap exit TERM
# A rewrite of the log that was interrupted leaves its file behind.
rm -f /data/temp-rewriteaof-*.aof
has_room() { [ $(($(stat -f -c '%a * %S' /data))) -ge 4194304 ]; }
has_room || echo "no space left on the volume; waiting for it to grow"
until has_room; do
  touch /tmp/volume-full
  sleep 1
done
rm -f /tmp/volume-full
# A power cut can leave zeros in place of a write that was never acknowledged, and Valkey refuses to load those.
for log in /data/appendonlydir/*.incr.aof; do
  while [ -f "$log" ]; do
    zeros=$(tail -c 65536 "$log" | od -An -v -tu1 | awk '{ for (i = 1; i <= NF; i++) n = $i ? 0 : n + 1 } END { print n + 0 }')
    [ "$zeros" -gt 0 ] || break
    echo "dropping $zeros zero bytes from the end of $log"
    truncate -s $(($(stat -c %s "$log") - zeros)) "$log"
  done
done
exec valkey-server /settings/valkey.conf
