import { createHash } from "node:crypto";
import { baseOf } from "../cluster-file/brokers.ts";
import { CONTROLLER, controllersOf, type ClusterSpec, type MemberSpec, type Service } from "../cluster-file/spec.ts";
import { dataDirectories, settingsPath } from "../layout.ts";
import { apacheLogDirectory, serviceDirectories } from "../node-files/units.ts";
import { bash, type Script } from "../remote/script.ts";
import { controllerAddress, controllerId } from "./settings.ts";

/**
 * The first controllers must all be formatted with the same list of directory ids, perhaps by different runs, so the
 * ids are computed. One that joins later gets a random id, and can't pass for a voter whose data it lacks.
 */
export function firstDirectoryId(spec: ClusterSpec, clusterId: string, { id }: MemberSpec): string {
  const voters = controllersOf(spec).map((one) => `${one.id}@${controllerAddress(spec, one)}`);
  const hash = createHash("sha256")
    .update([clusterId, id, ...voters.toSorted()].join(" "))
    .digest();
  // Kafka avoids ids whose text begins with a dash.
  hash.writeUInt8(hash.readUInt8(0) >> 1, 0);
  return hash.subarray(0, 16).toString("base64url");
}

/** KRaft starts only on formatted directories. This formats those of the service that are not, and no other. */
export function formatScript(spec: ClusterSpec, service: Service): Script | false {
  const { format, migration } = spec.kraft ?? {};
  const needsFormat =
    service === CONTROLLER || (service === "kafka" && migration !== "controllers" && migration !== "copy");
  if (format === undefined || !needsFormat) return false;
  const { clusterId, isNewQuorum, version } = format;
  const first = controllersOf(spec).map(
    (one) => `${controllerId(one.id)}@${controllerAddress(spec, one)}:${firstDirectoryId(spec, clusterId, one)}`,
  );
  const options = [
    `--config=${settingsPath(spec, service)}`,
    `--cluster-id=${clusterId}`,
    "--ignore-formatted",
    ...(version === undefined ? [] : [`--release-version=${version}`]),
    ...(service === CONTROLLER
      ? [isNewQuorum ? `--initial-controllers=${first.join(",")}` : "--no-initial-controllers"]
      : []),
  ];
  // The others may open a port that the service needs, or ask for all of its memory.
  const inherited = [...spec.environment[baseOf(service)]].filter(([name]) =>
    /^(?:JAVA_HOME|PATH|CLASSPATH|KAFKA_JVM_PERFORMANCE_OPTS)$/.test(name),
  );
  const environment = [...inherited, ["LOG_DIR", apacheLogDirectory(spec, service)]].map((pair) => pair.join("="));
  return bash`
    unformatted=
    for path in ${dataDirectories(spec, service)}; do
      inside "$path" test -e meta.properties 2>/dev/null || unformatted=yes
    done
    if [ -n "$unformatted" ]; then
      for path in ${serviceDirectories(spec, service)}; do make_directory "$path"; hand_over "$path" ${spec.user}; done
      said=$(run_as ${spec.user} env -C / ${environment} "$install/bin/kafka-storage.sh" format ${options} 2>&1 </dev/null) ||
        { echo "kafka-storage.sh format failed: $(grep -Ev '^\s+at |\bINFO\b|^\s+\S+ = ' <<<"$said" | tail -n 5)" >&2; exit 1; }
    fi`;
}
