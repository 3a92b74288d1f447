# Uses only commands that the images of all releases have.
refuse() {
  printf '%s\n' "$@" "Nothing was changed. To upgrade without this check, add --no-hooks."
  exit 1
}
# A replica may be out of sync for a moment.
until status=$(odradek status --bootstrap "$BOOTSTRAP" 2>&1); do
  ((SECONDS < 15)) || refuse "$status" "The cluster is not healthy, so restarting a pod could make it unavailable."
  sleep 2
done
echo "$status"
if [ -n "${REMOVED_BROKERS:-}" ]; then
  plan=$(odradek rebalance --bootstrap "$BOOTSTRAP" --drain "$REMOVED_BROKERS" --json) ||
    refuse "Cannot tell whether the brokers that would be removed ($REMOVED_BROKERS) are empty."
  [[ $plan == *'"moves":[]'* && $plan == *'"inProgress":[]'* ]] ||
    refuse "This would remove brokers with their replicas. In a pod, run: odradek rebalance --drain $REMOVED_BROKERS --execute"
fi
