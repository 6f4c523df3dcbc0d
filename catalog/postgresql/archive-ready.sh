# The archiver is ready if it receives the log, and has a base backup from which that log continues. A line that begins
# with DEGRADED reports any other problem.
. /scripts/archive-files.sh
unready() { echo "$*"; exit 1; }
degraded() { echo "DEGRADED $*"; exit 0; }
problem_of() { cat "/scratch/$1.problem" 2>/dev/null; }
logs="see 'gantry logs job/${APPLICATION%% *}-archive ${APPLICATION#* }'"

is_full=$([ "$(free_bytes .)" -ge $segment_bytes ] || echo yes)
# The server can send a warning with its answer, such as one about a changed collation.
errors=/scratch/ready.log
slot=$(ask_primary -c "select pg_current_wal_lsn() - restart_lsn < 128e6, system_identifier
  from pg_replication_slots, pg_control_system() where slot_name = 'archive' and active and wal_status != 'lost'" 2>$errors) ||
  unready "the archiver cannot reach the primary: $(cat $errors)"
[ -n "$slot" ] || [ -z "$is_full" ] || unready "the archive is full, and receives no write-ahead log; $(advise_growth)"
[ -n "$slot" ] || unready "the archiver does not receive the write-ahead log: $(problem_of stream)"
newest=$(bases current | tail -n 1)
[ -n "$newest" ] && is_of_system current "${slot#* }" ||
  unready "a restore cannot reach the present until a base backup is complete. $(problem_of backup)"

[ -z "$is_full" ] || degraded "ArchiveFull: the archive has no room for more write-ahead log; $(advise_growth)"
for activity in backup proof; do
  problem=$(problem_of $activity) && degraded "$problem"
done
result=$(ls -t [0-9]*/base/*/proven [0-9]*/base/*/failed 2>/dev/null | head -n 1)
[ "${result##*/}" != failed ] || [ -e "$newest/proven" ] ||
  degraded "ProofFailed: a backup could not be restored: $(head -c 300 "$result"); $logs"
[ "${slot% *}" = t ] ||
  degraded "ArchiveBehind: the archiver is over 128 MB of log behind, so a restore would lack the last commits"

overdue=$(($(date +%s) - 2 * day))
[ "${newest##*/}" -gt $overdue ] || degraded "BackupOverdue: the newest base backup is over two days old; $logs"
oldest=$(bases | head -n 1)
[ "${oldest##*/}" -gt $overdue ] || [ -n "$(find [0-9]*/base -name proven -mmin -2880)" ] ||
  degraded "ProofOverdue: no restore has been proven for two days; $logs"
# A gap cannot be repaired, so it is reported only for long enough to raise an alert.
[ -z "$(find [0-9]*/gap [0-9]*/base/*/failed -mmin -60 2>/dev/null)" ] ||
  degraded "ArchiveGap: a recent period cannot be restored; configmap/${APPLICATION%% *}-backups lists those that can"
