# Moves one of SeaweedFS's volumes from the server that has the most to the one that has the fewest, or else fails.
# In 4.18, volume.balance does not count its own moves, and so empties one server after another without end.
move=$(echo volume.list | timeout 60 sh /scripts/shell.sh 2>/dev/null | awk '
  $1 == "DataNode" { server = $2; count[server] += 0 }
  $1 == "volume" { gsub(/[^0-9]/, "", $2); count[server]++; holds[server, $2]; volumes[$2] }
  END {
    for (each in count) {
      if (!most || count[each] > count[most]) most = each
      if (!fewest || count[each] < count[fewest]) fewest = each
    }
    if (count[most] - count[fewest] < 2) exit
    for (id in volumes)
      if (((most, id) in holds) && !((fewest, id) in holds)) {
        print "volume.move -source " most " -target " fewest " -volumeId " id
        exit
      }
  }')
[ -n "$move" ] || exit 1
echo "$move"
! printf 'lock\n%s\nunlock\n' "$move" | timeout 7200 sh /scripts/shell.sh 2>&1 | grep 'error:'
