# Each gateway that finds no key for SSE-S3 generates its own, so the others wait until the first has stored one.
trap exit TERM
[ "${MEMBER##*-}" != 0 ] || exit 0
echo 'waiting for the index, and for the key of the first server'
while sleep 1; do
  for filer in $(echo "$FILERS" | tr , ' '); do
    curl -fsI --max-time 5 -o /dev/null "http://$filer/etc/s3/sse_kek" && exit 0
  done
done
