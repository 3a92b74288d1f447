import type { ClusterSpec } from "../cluster-file/spec.ts";
import { bash, type Script } from "../remote/script.ts";

/**
 * Apache's broker takes Odradek's directory of records that are set aside for a log. It has no topic id, so the broker
 * would refuse all partitions that a KRaft controller gives it. Under the name of a stray log it is kept and ignored.
 */
export function hideSetAside({ kraft, paths }: ClusterSpec): Script | false {
  const rename = 'for name in @set-aside-*[0-9]; do [ ! -d "$name" ] || mv -T "$name" "$name.odradek-stray"; done';
  return (
    kraft !== undefined &&
    bash`
      for path in ${paths.logDirs}; do
        if ! started kafka && inside "$path" true 2>/dev/null; then inside "$path" sh -ec ${rename}; fi
      done`
  );
}
