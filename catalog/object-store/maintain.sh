trap exit TERM
while sleep 60; do while sh /scripts/rebalance.sh; do sleep 5; done; done &
while sleep 3600; do until sh /scripts/export.sh; do sleep 60; done; done &
wait
