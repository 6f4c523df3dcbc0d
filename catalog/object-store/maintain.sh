# Runs SeaweedFS's shell for the helper: to repair and rebalance the data, and to load an export of an earlier template.
trap exit TERM
while sleep 5; do
  command=$(curl -sS --fail-with-body http://127.0.0.1:2377/next-command) && status=0 || status=$?
  [ -n "$command" ] || continue
  echo "$command"
  [ "$status" = 0 ] || continue
  printf 'lock\n%s\nunlock\n' "$command" | timeout 7200 sh /scripts/shell.sh 2>&1 | grep -E 'error|failed|synced'
done &
while sleep 5; do
  [ -f /data/to-load ] || continue
  # The shell exits with 0 after a failed command.
  output=$(echo "fs.meta.load -v=false $(cat /data/to-load)" | sh /scripts/shell.sh 2>&1)
  echo "$output"
  case $output in *'is loaded'*) rm /data/to-load ;; esac
done &
wait
