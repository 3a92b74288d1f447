import { formatted, joined, type Printable } from "../../lib/text/printable.ts";

export interface ServedApi {
  readonly apiKey: number;
  readonly minVersion: number;
  readonly maxVersion: number;
}

/** The APIs of Apache Kafka 2.7.1 by key, with their newest versions. */
const APIS: readonly (readonly [name: string, newest: number])[] = [
  ["Produce", 8],
  ["Fetch", 12],
  ["ListOffsets", 5],
  ["Metadata", 9],
  ["LeaderAndIsr", 4],
  ["StopReplica", 3],
  ["UpdateMetadata", 6],
  ["ControlledShutdown", 3],
  ["OffsetCommit", 8],
  ["OffsetFetch", 7],
  ["FindCoordinator", 3],
  ["JoinGroup", 7],
  ["Heartbeat", 4],
  ["LeaveGroup", 4],
  ["SyncGroup", 5],
  ["DescribeGroups", 5],
  ["ListGroups", 4],
  ["SaslHandshake", 1],
  ["ApiVersions", 3],
  ["CreateTopics", 6],
  ["DeleteTopics", 5],
  ["DeleteRecords", 2],
  ["InitProducerId", 4],
  ["OffsetForLeaderEpoch", 3],
  ["AddPartitionsToTxn", 2],
  ["AddOffsetsToTxn", 2],
  ["EndTxn", 2],
  ["WriteTxnMarkers", 0],
  ["TxnOffsetCommit", 3],
  ["DescribeAcls", 2],
  ["CreateAcls", 2],
  ["DeleteAcls", 2],
  ["DescribeConfigs", 3],
  ["AlterConfigs", 1],
  ["AlterReplicaLogDirs", 1],
  ["DescribeLogDirs", 2],
  ["SaslAuthenticate", 2],
  ["CreatePartitions", 3],
  ["CreateDelegationToken", 2],
  ["RenewDelegationToken", 2],
  ["ExpireDelegationToken", 2],
  ["DescribeDelegationToken", 2],
  ["DeleteGroups", 2],
  ["ElectLeaders", 2],
  ["IncrementalAlterConfigs", 1],
  ["AlterPartitionReassignments", 0],
  ["ListPartitionReassignments", 0],
  ["OffsetDelete", 0],
  ["DescribeClientQuotas", 0],
  ["AlterClientQuotas", 0],
  ["DescribeUserScramCredentials", 0],
  ["AlterUserScramCredentials", 0],
  ["Vote", 0],
  ["BeginQuorumEpoch", 0],
  ["EndQuorumEpoch", 0],
  ["DescribeQuorum", 0],
  ["AlterIsr", 0],
  ["UpdateFeatures", 0],
];

/** The Raft APIs, which are listed only if the broker serves them. */
const RAFT_KEYS: ReadonlySet<number> = new Set([52, 53, 54, 55]);

/** A broker's APIs, with the version that a 2.7.1 client would use. Source: NodeApiVersions.toString. */
export function apiVersionsText(served: readonly ServedApi[]): Printable {
  const lines = new Map(served.map((api) => [api.apiKey, servedText(api)]));
  for (const [key, [name]] of APIS.entries())
    if (!lines.has(key) && !RAFT_KEYS.has(key)) lines.set(key, `${name}(${key}): UNSUPPORTED`);
  const sorted = [...lines].toSorted(([a], [b]) => a - b).map(([, line]) => line);
  return formatted`(\n\t${joined(sorted, ",\n\t")}\n)`;
}

function servedText({ apiKey, minVersion, maxVersion }: ServedApi): string {
  const range = minVersion === maxVersion ? `${minVersion}` : `${minVersion} to ${maxVersion}`;
  const known = APIS[apiKey];
  if (known === undefined) return `UNKNOWN(${apiKey}): ${range}`;
  const [name, newest] = known;
  const usable = newest < minVersion ? "unusable: node too new" : `usable: ${Math.min(newest, maxVersion)}`;
  return `${name}(${apiKey}): ${range} [${usable}]`;
}
