exec weed shell -master="$MASTERS"
