# Writes the index into one file, because backups of three etcd members from different moments do not fit together.
set -eu
cd /data
echo 'fs.meta.save -o unfinished.gz /' | timeout 3000 sh /scripts/shell.sh >log 2>&1 || true
# The shell exits with 0 after a failed command.
if ! grep -q 'is saved to' log || grep -q '^error' log; then
  echo "the last export of the index failed: $(tail -n 1 log)" | tee failure
  exit 1
fi
sync unfinished.gz
file=index-$(date -u +%Y%m%dT%H%M%SZ).gz
mv unfinished.gz "$file"
rm -f failure $(ls -r index-*.gz | tail -n +7)
echo "/data/$file"
