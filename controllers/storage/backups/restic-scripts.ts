/**
 * The shell scripts that run restic in data tasks. They work with restic 0.14 and later.
 *
 * A script reports through its termination message: `Reason: explanation` if it fails, and restic's JSON output
 * if it succeeds. Its inputs are environment variables: TARGET (the root of all repositories), TARGET_ID, NODE,
 * RESTIC_REPOSITORY and TAGS. Its passwords and credentials are files (task-secret.ts).
 *
 * Each target holds an empty repository named `marker`. A node that cannot open it has the wrong password or sees
 * another directory, and must not create a repository.
 */

import { failedTag, tagPrefixes } from './snapshot-tags.ts';

/** The paths in the container. restic records `volume` with its owner and mode, relative to `root`. */
export const paths = {
  root: '/work',
  volume: '/work/volume',
  target: '/work/target',
  secret: '/work/secret',
  scratch: '/work/scratch',
} as const;

const prelude = `
cd ${paths.root}
export RESTIC_PASSWORD_FILE=${paths.secret}/password RESTIC_CACHE_DIR=${paths.scratch}/cache TMPDIR=${paths.scratch}
: >scratch/errors
from_secret() { if [ -f "secret/$2" ]; then export "$1=$(cat "secret/$2")"; fi; }
if [ -z "\${INSTANCE_ROLE:-}" ]; then
  from_secret AWS_ACCESS_KEY_ID accessKeyId
  from_secret AWS_SECRET_ACCESS_KEY secretAccessKey
  from_secret AWS_SESSION_TOKEN sessionToken
fi
from_secret HTTPS_PROXY httpsProxy
from_secret HTTP_PROXY httpProxy
from_secret NO_PROXY noProxy
if [ -n "\${INSTANCE_ROLE:-}" ]; then export NO_PROXY="\${NO_PROXY:+$NO_PROXY,}169.254.169.254"; fi
options=""
if [ -f secret/ca.crt ]; then options="--cacert secret/ca.crt"; fi
refused='access denied|access key|signature we|token (included|has expired)|x509'

run() { restic $options "$@" >scratch/output 2>scratch/errors; }
# Runs the command that follows $1, and ends it once the function $1 succeeds. That function gets the elapsed seconds.
watched() {
  must_end=$1
  shift
  : >scratch/errors
  "$@" >scratch/output 2>scratch/errors &
  command=$!
  # timeout does not pass on a signal that arrives just as it starts restic, so the first look comes after a pause.
  (seconds=0; until sleep 1; seconds=$((seconds + 1)); $must_end $seconds; do :; done; kill $command) >/dev/null 2>&1 &
  watcher=$!
  wait $command 2>>scratch/errors && status=0 || status=$?
  kill $watcher 2>/dev/null || true
  return $status
}
# Runs a restic command that stores data. restic 0.18 can wait forever after one of its last uploads has failed.
upload() { watched upload_failed restic $options "$@"; }
upload_failed() { said '^Save.<data/[0-9a-f]+>. failed: '; }
# Recent versions of restic retry for 15 minutes if the target does not respond, and even if it refuses them.
try() { watched is_hopeless timeout 120 restic $options "$@"; }
# A target that accepts no connections gets 30 seconds to return.
is_hopeless() {
  said "retrying.*($refused|bucket does not exist)" || { [ "$1" -ge 30 ] && said 'retrying.*(dial tcp|proxyconnect)'; }
}
marker() { try -r "$TARGET/marker" --password-file secret/marker-password "$@"; }
restores_holes() { restic restore --help | grep -q -e --sparse; }
said() { grep -qiE "$1" scratch/errors; }
is_missing() { said 'config: no such file|key does not exist|bucket does not exist|repository does not exist'; }
# Recent versions of restic give the cause of a failure only when they retry, and end with "context canceled".
details() {
  grep -vE '^(\\s|$|github\\.com/|main\\.|runtime\\.|golang\\.org/)|signal terminated received' scratch/errors >scratch/lines || true
  { grep 'returned error, retrying' scratch/lines | grep -v 'context canceled' | tail -n 1 | sed 's/.*, retrying after [^ ]* //'
    grep -v 'returned error, retrying' scratch/lines | tail -n 3; } | cut -c 1-300 | tr '\\n' ' '
}
report() {
  cat scratch/errors >&2
  details=$(details)
  printf '%s: %s%s%s' "$1" "$2" "\${details:+; restic reported: $details}" "\${stored:+ [repositoryBytes=$stored]}" >/dev/termination-log
  exit 1
}
fail() {
  if said 'no space left|quota exceeded|minimum free|storage full'; then
    report "\${FULL_REASON:-TargetFull}" "\${FULL_MESSAGE:-the backup target is full}"
  elif said "dial tcp|connection re|i/o timeout|stale (nfs )?file handle|proxyconnect|$refused"; then
    report TargetUnreachable "node $NODE cannot access the backup target"
  elif said 'ciphertext verification|is damaged|invalid data returned|contains errors|not found in repository'; then
    report RepositoryCorrupt "the stored data is damaged"
  fi
  report "$@"
}
open_target() {
  if ! marker --no-lock cat config; then
    if said 'wrong password'; then report WrongPassword "the password in the target's Secret does not open the target"; fi
    if ! is_missing; then fail TargetUnreachable "node $NODE cannot access the backup target"; fi
  elif grep -qF "$TARGET_ID" scratch/output; then
    return
  fi
  : >scratch/errors
  report TargetUnreachable "node $NODE does not find the target's data at its location; a directory must be shared by all nodes, and mounted at the same path"
}
# Fails unless the repository exists. The controller runs one task for each repository, so every lock is stale.
open_repository() {
  try unlock --remove-all && return
  mv scratch/errors scratch/first-errors
  open_target
  mv scratch/first-errors scratch/errors
  is_missing || fail RepositoryCorrupt "the claim's repository cannot be opened"
  return 1
}
# Reads the repository without a lock, because it may belong to another cluster. A missing repository has no snapshots.
read_snapshots() {
  try snapshots --json --no-lock && return
  mv scratch/errors scratch/first-errors
  open_target
  mv scratch/first-errors scratch/errors
  is_missing || return 1
  echo '[]' >scratch/output
}
total_size() { grep -oE '"total_size":[0-9]+' scratch/output | cut -d : -f 2; }
repository_bytes() { if run stats --json --mode raw-data; then total_size; else echo null; fi; }
command -v restic >/dev/null || report ResticNotFound "restic is not installed on node $NODE; install the package restic there"
`;

/** Opens the target. Creates the marker repository only at first use, while the target has no repository ID. */
export const checkScript = `${prelude}
if [ -z "$TARGET_ID" ] && ! marker --no-lock cat config && is_missing; then
  marker init || fail TargetUnreachable "node $NODE cannot write to the backup target"
fi
open_target
cat scratch/output >/dev/termination-log
`;

/**
 * restic before 0.16.1 corrupts the target of a symbolic link that is not valid UTF-8. A snapshot therefore has this
 * file, with a record `PATH//TARGET` for each such link.
 */
const rawLinks = 'scratch/raw-links';

export const backupScript = `${prelude}
if ! open_repository; then
  run init || fail BackupFailed "the claim's repository cannot be created"
  VERIFY_PERCENT=100
fi
# restic can leave a snapshot although the backup fails. The tag keeps it from being imported.
# Its data counts against the quota, so the error message ends with the size of the repository.
abandon() {
  if timeout 20 restic $options tag --add ${failedTag} --tag "$TAGS" >/dev/null 2>&1 &&
    timeout 600 restic $options stats --json --mode raw-data >scratch/output 2>/dev/null; then
    stored=$(total_size)
  fi
  fail "$@"
}
holes=--apparent-size
if restores_holes; then holes=""; fi
bytes=$(du -s -B 1 $holes volume 2>/dev/null | cut -f 1)
find volume -type l -printf '%p//%l\\0' 2>/dev/null | LC_ALL=C.UTF-8 grep -zavx '.*' >${rawLinks} || true
links=""
if [ -s ${rawLinks} ]; then links=${rawLinks}; fi
upload backup --json --quiet --host gantry --tag "$TAGS,$DESCRIPTION_TAG,${tagPrefixes.bytes}\${bytes:=0}" volume $links ||
  abandon BackupFailed "the volume cannot be backed up"
summary=$(grep '"message_type":"summary"' scratch/output)
run check --quiet --read-data-subset "$VERIFY_PERCENT%" || abandon VerificationFailed "the backup cannot be verified"
missing=""
if [ -n "$EXPECTED_TAGS" ] && run snapshots --json; then
  missing=$(for tag in $EXPECTED_TAGS; do grep -qF "\\"$tag\\"" scratch/output || echo "$tag"; done | tail -n 50 | tr '\\n' ' ')
fi
printf '{"verifiedPercent":%s,"restoreBytes":%s,"repositoryBytes":%s,"missing":"%s","summary":%s}' \\
  "$VERIFY_PERCENT" "$bytes" "$(repository_bytes)" "$missing" "$summary" >/dev/termination-log
`;

/** Reports which of TAGS the repository has, each as `TAG`, or as `TAG=BYTES` if it is in UNMEASURED_TAGS. */
export const confirmScript = `${prelude}
read_snapshots || fail RepositoryCorrupt "the claim's repository cannot be opened"
sed 's/},{"time"/\\n/g' scratch/output | grep -vF '"${failedTag}"' >scratch/snapshots || true
found=""
for tag in $TAGS; do
  grep -qF "\\"$tag\\"" scratch/snapshots || continue
  found="$found $tag"
  case " $UNMEASURED_TAGS " in *" $tag "*)
    run stats --json --no-lock --tag "$tag" || fail RepositoryCorrupt "the backup cannot be read"
    found="$found=$(total_size)"
  esac
done
printf '{"found":"%s"}' "$found" >/dev/termination-log
`;

/** The first and the last line of a listing in a task's log. Without both, the log is incomplete. */
export const listingBounds = ['begin of listing', 'end of listing'] as const;

/** Prints `DIRECTORY/CLAIM/` for each repository. restic cannot list a bucket, so rclone does. */
export const listRepositoriesScript = `${prelude}
open_target
case $TARGET in
  s3:*)
    command -v rclone >/dev/null || report RcloneNotFound "rclone, which lists buckets, is not installed on node $NODE; install the package rclone there"
    url=\${TARGET#s3:}
    bucket=\${url#*://*/}
    export RCLONE_CONFIG=/dev/null RCLONE_S3_PROVIDER=Other RCLONE_S3_ENV_AUTH=true RCLONE_S3_ENDPOINT="\${url%"/$bucket"}"
    export RCLONE_S3_REGION="\${AWS_DEFAULT_REGION:-}" RCLONE_LOW_LEVEL_RETRIES=3 RCLONE_CONTIMEOUT=15s
    if [ -f secret/ca.crt ]; then export RCLONE_CA_CERT=secret/ca.crt; fi
    rclone lsf -R --max-depth 2 --dirs-only ":s3:$bucket" ;;
  *) find "$TARGET" -mindepth 2 -maxdepth 2 -type d -printf '%P/\\n' ;;
esac >scratch/output 2>scratch/errors || fail TargetUnreachable "node $NODE cannot list the backup target"
echo '${listingBounds[0]}'
cat scratch/output
echo '${listingBounds[1]}'
`;

/** Prints a line for each of the CLAIMS in DIRECTORY: its name, and its snapshots as JSON or restic's error. */
export const listSnapshotsScript = `${prelude}
echo '${listingBounds[0]}'
for claim in $CLAIMS; do
  export RESTIC_REPOSITORY="$TARGET/$DIRECTORY/$claim"
  printf '%s ' "$claim"
  if read_snapshots; then tr -d '\\n' <scratch/output; else details; fi
  echo
done
echo '${listingBounds[1]}'
`;

/** Deletes the snapshots that have one of the tags, and the data that no other snapshot needs. */
export const deleteScript = `${prelude}
open_repository || exit 0
run snapshots --json $(printf -- '--tag %s ' $TAGS) || fail DeletionFailed "the snapshots cannot be listed"
ids=$(grep -oE '"id":"[0-9a-f]{64}"' scratch/output | cut -d '"' -f 4)
[ -z "$ids" ] || run forget $ids || fail DeletionFailed "the snapshots cannot be deleted"
upload prune || fail DeletionFailed "unused data cannot be deleted"
printf '{"repositoryBytes":%s}' "$(repository_bytes)" >/dev/termination-log
`;

/** Fills a new volume. It takes no lock, so that it works on a full or read-only target and during a backup. */
export const restoreScript = `${prelude}
FULL_REASON=VolumeFull FULL_MESSAGE="the backup does not fit into the new volume; restore it with a larger --size"
open_target
sparse=""
if restores_holes; then sparse=--sparse; fi
if ! run restore --no-lock $sparse --tag "$TAGS" --target . latest; then
  if is_missing || said 'no snapshot found'; then report BackupNotFound "the target no longer holds the backup"; fi
  fail RestoreFailed "the backup cannot be restored"
fi
[ ! -f ${rawLinks} ] || xargs -0 -n 1 sh -euc '
  link=\${0%%//*}
  parent=\${link%/*}
  # A volume that changed during the backup must not lead this script out of it.
  [ -L "$link" ] && [ "$(realpath "$parent")" = "${paths.root}/$parent" ] || exit 0
  owner=$(stat -c %u:%g "$link") time=$(stat -c %y "$link") parent_time=$(stat -c %y "$parent")
  ln -sfT -- "\${0#*//}" "$link"
  chown -h "$owner" "$link"
  touch -h -m -d "$time" "$link"
  touch -m -d "$parent_time" "$parent"
' <${rawLinks} 2>scratch/errors || fail RestoreFailed "a symbolic link cannot be restored"
`;
