. /scripts/tools.sh
# Runs can finish in any order, so a tag such as latest could go back to an older commit.
image=$PUBLISH:$(git -C source rev-parse HEAD | cut -c1-12)
gantry build -t "$image" "source/$CONTEXT"
echo "$image" >"$GANTRY_OUTPUTS/image"
