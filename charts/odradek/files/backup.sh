# Each cluster has its own folder, so a volume that outlives its cluster serves the next one too.
read -ra options <<<"$CLUSTER"
options+=(--max-age="$MAX_AGE")
[ -z "${KEEP:-}" ] || options+=(--keep="$KEEP")
[ "${WHOLE_TRANSACTIONS:-}" != false ] || options+=(--no-whole-transactions)
[ -z "${REMOTE:-}" ] || options+=(--remote="$REMOTE" --rclone-config="$RCLONE_CONFIG")
exec odradek backup "$BACKUPS/cluster-{cluster}" "${options[@]}"
