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
if [ -f secret/accessKeyId ]; then
  export AWS_ACCESS_KEY_ID="$(cat secret/accessKeyId)" AWS_SECRET_ACCESS_KEY="$(cat secret/secretAccessKey)"
fi
options=""
if [ -f secret/ca.crt ]; then options="--cacert secret/ca.crt"; fi
limit=""

run() { $limit restic $options "$@" >scratch/output 2>scratch/errors; }
# Recent versions of restic retry for 15 minutes if the target does not respond.
try() { limit="timeout 120"; run "$@" && status=0 || status=$?; limit=""; return $status; }
marker() { try -r "$TARGET/marker" --password-file secret/marker-password "$@"; }
said() { grep -qiE "$1" scratch/errors; }
is_missing() { said 'config: no such file|key does not exist|bucket does not exist|repository does not exist'; }
report() {
  cat scratch/errors >&2
  details=$(grep -vE '^(\\s|$|github\\.com/|main\\.|runtime\\.|golang\\.org/)' scratch/errors | tail -n 3 | cut -c 1-300 | tr '\\n' ' ')
  printf '%s: %s%s' "$1" "$2" "\${details:+; restic reported: $details}" >/dev/termination-log
  exit 1
}
fail() {
  if said 'no space left|quota exceeded|minimum free|storage full'; then
    report "\${FULL_REASON:-TargetFull}" "\${FULL_MESSAGE:-the backup target is full}"
  elif said 'dial tcp|connection re|i/o timeout|x509|stale (nfs )?file handle|access denied|access key|signature we'; then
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
command -v restic >/dev/null || report ResticNotFound "restic is not installed on node $NODE; install the package restic there"
`;

/** Opens the target. Creates its marker only while the target has no ID, which is once. */
export const checkScript = `${prelude}
if [ -z "$TARGET_ID" ] && ! marker --no-lock cat config && is_missing; then
  marker init || fail TargetUnreachable "node $NODE cannot write to the backup target"
fi
open_target
cat scratch/output >/dev/termination-log
`;

export const backupScript = `${prelude}
if ! open_repository; then
  run init || fail BackupFailed "the claim's repository cannot be created"
  VERIFY_PERCENT=100
fi
run backup --json --quiet --host gantry --tag "$TAGS" volume || fail BackupFailed "the volume cannot be backed up"
summary=$(grep '"message_type":"summary"' scratch/output)
run check --quiet --read-data-subset "$VERIFY_PERCENT%" || fail VerificationFailed "the backup cannot be verified"
printf '{"verifiedPercent":%s,"summary":%s}' "$VERIFY_PERCENT" "$summary" >/dev/termination-log
`;

/** Deletes the snapshots that have one of the tags, and the data that no other snapshot needs. */
export const deleteScript = `${prelude}
open_repository || exit 0
run snapshots --json $(printf -- '--tag %s ' $TAGS) || fail DeletionFailed "the snapshots cannot be listed"
ids=$(grep -oE '"id":"[0-9a-f]{64}"' scratch/output | cut -d '"' -f 4)
[ -z "$ids" ] || run forget $ids || fail DeletionFailed "the snapshots cannot be deleted"
run prune || fail DeletionFailed "unused data cannot be deleted"
`;

/** Fills a new volume. It takes no lock, so that it works on a full or read-only target and during a backup. */
export const restoreScript = `${prelude}
FULL_REASON=VolumeFull FULL_MESSAGE="the backup does not fit into the new volume"
open_target
sparse=""
if restic restore --help | grep -q -e --sparse; then sparse=--sparse; fi
if ! run restore --no-lock $sparse --tag "$TAGS" --target . latest; then
  if is_missing || said 'no snapshot found'; then report BackupNotFound "the target no longer holds the backup"; fi
  fail RestoreFailed "the backup cannot be restored"
fi
`;
