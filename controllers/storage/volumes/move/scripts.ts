/**
 * The shell scripts of a move's two data tasks. The sender, on the source node, runs rsync over TLS to the
 * receiver, on the target node. Both mount the volumes in the directory `$VOLUMES`, have a scratch directory
 * `$WORK`, and accept only a peer that has the certificate and key in the file `$PEM`.
 * `$GANTRY_BLOCK_COPY` is the command that runs blocks/main.ts. If it fails, rsync copies those files, more slowly.
 *
 * Invariant: the sender exits with 0 only if the copy is on the target's disk and equals the source.
 */

/** The name in the certificate of a move. */
export const peerName = 'volume-move';

const setup = `
export LC_ALL=C
for program in rsync socat; do
  command -v $program >/dev/null || { echo "$program is not installed on the node" >&2; exit 1; }
done
export TLS="cert=$PEM,cafile=$PEM,verify=1,commonname=${peerName},nodelay"
cd "$VOLUMES"
`;

/**
 * Serves one request per connection. `invalidate` reads sorted paths, and makes rsync copy those files even if
 * their size and time match. It deletes the files with several hard links, because rsync writes in place and the
 * links may no longer exist on the source. It gives the other files an arbitrary modification time, but not 0 or 1,
 * which the files of reproducible builds have.
 */
export const receiverScript = `${setup}
cat > "$WORK/serve" <<'END'
set -eu
read -r request
case $request in
  'rsync --server '*) set -f; exec $request ;;
  invalidate)
    cat > "$WORK/changed"
    find * -type f -links +1 -print0 | sort -z | comm -z -12 - "$WORK/changed" | xargs -0r rm --
    find * -type f -print0 | sort -z | comm -z -12 - "$WORK/changed" | xargs -0r touch -m -d @271828 -- ;;
  digest) eval "$GANTRY_BLOCK_COPY" 'digest "$WORK/digests"' ;;
  patch) eval "$GANTRY_BLOCK_COPY" 'patch "$WORK/digests"' ;;
  sync) sync -f -- * ;;
  full) df --output=pcent,ipcent -- * | grep -qE '(99|100)%' ;;
  ping) ;;
  *) exit 1 ;;
esac
echo done
END
trap 'exit 143' TERM
socat -b 262144 -t 86400 "OPENSSL-LISTEN:$PORT,pf=$FAMILY,fork,reuseaddr,$TLS" "EXEC:sh $WORK/serve" &
wait $!
`;

/**
 * Copies until little is left, and then creates the file `$WORK/ready`. When the file `$SIGNAL` contains `true`,
 * the volumes have no writers, and the script copies the remainder. It prints `progress COPIED TOTAL` in bytes.
 *
 * A file counts as unchanged only if its path, inode and ctime are those from before the last pass, and that
 * ctime was already two seconds old. Writes through mmap update the ctime only when they dirty a clean page, so
 * each pass first writes the dirty pages back. On file systems without that behaviour, every file counts as changed.
 */
export const senderScript = String.raw`${setup}
trap 'exit 143' TERM
# Give up when the peer has acknowledged nothing for 60 s (TCP_USER_TIMEOUT).
export ADDRESS="OPENSSL:$PEER,$TLS,connect-timeout=5,keepalive,keepidle=10,keepintvl=10,setsockopt-int=6:18:60000"
cat > "$WORK/connect" <<'END'
shift
pipe=$WORK/pipe-$$
mkfifo "$pipe"
exec 3<&0
{ rm "$pipe"; echo "$*"; exec cat; } <&3 > "$pipe" 2> /dev/null &
exec socat -b 262144 - "$ADDRESS" < "$pipe" 3<&-
END
fail() { echo "$1" >&2; exit 1; }
call() { { echo "$1"; cat; } | socat -b 262144 -t 86400 - "$ADDRESS"; }
request() { [ "$(call "$1")" = done ]; }
flush() { request sync < /dev/null || fail "the target node could not write the copy to its disk"; }
# Without --whole-file, rsync 3.2 with --inplace and --sparse keeps the old bytes where a file now ends in zeros.
copy() {
  status=0
  rsync -aAXH --sparse --delete-before --numeric-ids --inplace --whole-file --no-human-readable \
    --filter='-x security.selinux' --filter='-x system.*' -e "sh $WORK/connect" "$@" -- * peer:. 2> "$WORK/error" ||
    status=$?
  # When the receiver's rsync cannot write, it often closes the connection before its message arrives.
  if [ $status -ne 0 ] && [ $status -ne 24 ] && request full < /dev/null 2> /dev/null; then
    echo "the new volume or the disk of the target node is full" >&2
  fi
  cat "$WORK/error" >&2
  return $status
}
list() { find * -type f "$@" -printf '%i %C@ %p\0' | sort -z; }
tracks_changes() { ! stat -f -c %T -- * | grep -qvxE 'ext2/ext3|xfs|btrfs|overlayfs'; }
# Lists the files for the block copy: those above 1 MiB, of which at least a tenth is not holes.
large() {
  find * -type f -links 1 -size +1024k -printf '%S %p\0' | sed -znE 's/^([1-9]|0\.[1-9])[.0-9]* //p' | sort -z
}
# Updates the large files that have changed, and marks the other changed files for rsync.
update_changed() {
  list > "$WORK/now"
  comm -z -13 "$WORK/copied" "$WORK/now" | cut -z -d ' ' -f 3- | sort -z > "$WORK/changed"
  large | comm -z -12 - "$WORK/changed" > "$WORK/large"
  : > "$WORK/patched"
  if [ -s "$WORK/large" ]; then
    # The last record of the response is "done", or a path that was cut off.
    { call digest < "$WORK/large" | eval "$GANTRY_BLOCK_COPY diff" | call patch; } 2> /dev/null |
      sed -z '$d' > "$WORK/patched"
  fi
  comm -z -23 "$WORK/changed" "$WORK/patched" > "$WORK/rest"
  request invalidate < "$WORK/rest" || fail "lost the connection to the target node"
}
errors=0
pass() {
  started=$(date +%s)
  sync -f -- *
  : > "$WORK/next"
  if tracks_changes; then list ! -newerct "@$((started - 2))" > "$WORK/next"; fi
  update_changed
  # rsync would read a patched file again if a task has written to it since.
  sed -z 's/[][*?\\]/\\&/g; s,^,/,' "$WORK/patched" > "$WORK/excluded"
  code=0
  copy --from0 --exclude-from="$WORK/excluded" "$@" || code=$?
  # Files that vanish (24) or shrink (23) are normal while the volume is in use.
  case $code in
    0 | 24) errors=0; mv "$WORK/next" "$WORK/copied" ;;
    23) errors=$((errors + 1)); [ $errors -lt 3 ] || exit 1; pass "$@" ;;
    *) exit 1 ;;
  esac
  flush
}

tries=0
until request ping < /dev/null 2> "$WORK/error"; do
  [ $((tries += 1)) -lt 10 ] || fail "cannot connect to the target node: $(cat "$WORK/error")"
  sleep 0.5
done
: > "$WORK/copied"
: > "$WORK/progress"
total=$(du -scb -- * 2> /dev/null | tail -n 1 | cut -f 1)
while :; do
  bytes=$(tail -c 200 "$WORK/progress" | tr '\r' '\n' | sed -n 's/^ *\([0-9][0-9]*\) .*%.*/\1/p' | tail -n 1)
  echo "progress $((bytes + 0)) $total"
  sleep 1
done &
reporter=$!
trap 'kill $reporter 2> /dev/null' EXIT
pass --info=progress2 > "$WORK/progress"
kill $reporter
trap - EXIT
echo "progress $total $total"
# Read both copies in full, while that costs no downtime.
pass --checksum
while :; do
  pass
  large | call digest > /dev/null 2>&1 || true
  : > "$WORK/ready"
  waited=0
  until grep -qs true "$SIGNAL"; do
    [ $((waited += 1)) -lt 1200 ] || { rm "$WORK/ready"; continue 2; }
    sleep 0.05
  done
  break
done

update_changed
# rsync sends holes as zeros, so compression shortens the downtime for sparse files.
copy --compress --compress-level=1
flush
copy --dry-run --itemize-changes > "$WORK/differences"
[ ! -s "$WORK/differences" ] || fail "the copy differs from the source: $(head -n 3 "$WORK/differences")"
list | cmp -s - "$WORK/now" || fail "a process wrote to the volume after its tasks had stopped"
`;
