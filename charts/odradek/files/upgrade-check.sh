removed=${REMOVED_BROKERS:-}
refuse() {
  printf '%s\n' "$@" "Nothing was changed. To upgrade without this check, add --no-hooks."
  exit 1
}
reaches_port() {
  local address
  for address in ${BOOTSTRAP//,/ }; do
    timeout 5 bash -c ': <>"/dev/tcp/$0/$1"' "${address%:*}" "$1" 2>/dev/null && return
  done
  return 1
}
# A network policy may shut this pod out of a healthy cluster.
for port in 9092 2181; do
  reaches_port "$port" && continue
  echo "This pod cannot reach port $port of any member, so it checks only that all pods are ready."
  ((UNREADY_PODS <= 0)) || refuse "Not all pods are ready, so restarting one could make the cluster unavailable."
  for id in ${removed//,/ }; do
    [[ ,$DRAINED_BROKERS, == *,$id,* ]] ||
      refuse "Cannot tell whether broker $id is empty. In a pod, run: odradek rebalance --drain $removed --execute" \
        "Then add --set 'drained={$removed}'."
  done
  exit 0
done
# A replica may be out of sync for a moment.
until status=$(odradek status --bootstrap "$BOOTSTRAP" 2>&1); do
  ((SECONDS < 15)) || refuse "$status" "The cluster is not healthy, so restarting a pod could make it unavailable."
  sleep 2
done
echo "$status"
if [ -n "$removed" ]; then
  plan=$(odradek rebalance --bootstrap "$BOOTSTRAP" --drain "$removed" --json) ||
    refuse "Cannot tell whether the brokers that would be removed ($removed) are empty."
  [[ $plan == *'"moves":[]'* && $plan == *'"inProgress":[]'* ]] ||
    refuse "This would remove brokers with their replicas. In a pod, run: odradek rebalance --drain $removed --execute"
fi
