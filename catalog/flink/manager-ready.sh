# The manager is ready if it leads, and if each of its jobs makes progress. Gantry would otherwise
# report a cluster as healthy while its jobs crash or wait for slots. No traffic depends on this check.
set -eu
get() { curl -fsS --max-time 10 "http://127.0.0.1:8081/$1"; }
number() { grep -oE "\"$1\":[0-9]+" | head -n 1 | cut -d: -f2; }

jobs=$(get jobs) || { echo 'the job manager does not respond, or does not lead' && exit 1; }
for job in $(echo "$jobs" | tr '{' '\n' | grep -vE 'FINISHED|CANCELED|FAILED' | grep -oE '[0-9a-f]{32}'); do
  # A job can make checkpoints between its crashes. One lost node causes many exceptions, but within a short time.
  minutes=$(get "jobs/$job/exceptions" | grep -oE '"timestamp":[0-9]+' | cut -d: -f2 |
    awk -v now="$(date +%s)" '$1 / 1000 > now - 300 { print int($1 / 60000) }' | sort -u | wc -l)
  [ "$minutes" -lt 3 ] || { echo "Flink job $job keeps crashing; its exceptions are in the web interface" && exit 1; }
  interval=$(get "jobs/$job/checkpoints/config" 2>/dev/null | number interval)
  # Flink reports the largest integer for a job without periodic checkpoints.
  [ -n "$interval" ] && [ ${#interval} -lt 12 ] || continue
  last=$(get "jobs/$job/checkpoints" | sed -nE 's/.*"latest":\{"completed":\{([^}]*).*/\1/p' | number latest_ack_timestamp)
  last=${last:-$(get "jobs/$job" | number start-time)}
  if [ $(($(date +%s) - last / 1000)) -gt $((120 + 3 * interval / 1000)) ]; then
    echo "Flink job $job has made no checkpoint since $(date -u -d "@$((last / 1000))" +%FT%TZ); it may crash or lack slots"
    exit 1
  fi
done
