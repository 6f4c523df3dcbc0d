trap exit TERM
echo 'the first check of the repository has not finished' >/tmp/errors
while :; do
  if timeout 300 sh /scripts/start-runs.sh 2>/tmp/output; then
    touch /tmp/ready
  else
    { echo 'failed to start the runs for new commits:' && cat /tmp/output; } | tee /tmp/errors
    rm -f /tmp/ready
  fi
  sleep "$INTERVAL"
done &
wait
