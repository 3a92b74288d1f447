import type { DirectoryOwner } from "../../../kafka/config/meta-properties.ts";
import type { TopicPartition } from "../../../kafka/protocol/topic-partition.ts";
import type { Broker } from "../cluster-file/brokers.ts";
import type { ClusterSpec, MemberSpec, Service } from "../cluster-file/spec.ts";
import type { CompanionStep } from "../companions/companion.ts";
import type { MetadataVersion } from "../kraft/versions.ts";
import type { FileUpdate } from "../node-files/changes.ts";
import type { Place } from "../remote/fleet.ts";
import type { Release } from "../survey/facts.ts";
import type { MemberChange } from "./member-change.ts";
import type { Access } from "../survey/reach.ts";

/** What must hold before the next thing is done. */
export interface Gate {
  /** They serve, and so have a quorum. */
  readonly members: readonly MemberSpec[];
  /** KRaft controllers, which have a vote and have caught up with the leader. */
  readonly controllers?: readonly MemberSpec[];
  /** They respond, know each other and one controller, and see no replica out of sync. */
  readonly brokers: readonly Broker[];
  /** Brokers that are known to be down, and whose replicas do not count. */
  readonly excused: readonly number[];
  /** The host whose full brokers the next restart is to relieve. Followers with full disks are then excused. */
  readonly relieves?: number;
  /** The id of a host whose brokers' registrations must be gone, except those in `brokers`. */
  readonly vacant?: number;
  /** After a start of all brokers, they need only agree on the partitions, of which there are some if `hasTopics`. */
  readonly coldStart?: { readonly hasTopics: boolean };
  /** Excuses the members that this change keeps out of the quorum for now. */
  readonly change?: MemberChange;
}

/** What is done to one server in one go, and undone if its services do not come back. */
export interface Update {
  readonly place: Place;
  readonly release: { readonly from: Release | undefined; readonly to: Release } | undefined;
  readonly files: readonly FileUpdate[];
  readonly enable: readonly Service[];
  /** Stopped first, if they run. */
  readonly stop: readonly Service[];
  readonly start: readonly Service[];
  /** Those of `start` that are stopped while they have a process, whether or not it serves. */
  readonly restart: readonly Service[];
  /** Whether it completes the update of an interrupted run. */
  readonly resumes: boolean;
  /** The release that such a run has set aside. A rollback returns to it, and not to `release.from`. */
  readonly savedRelease?: Pick<Release, "engine" | "version"> | undefined;
  /** A member that joins starts empty. What it has from an earlier membership is set aside. */
  readonly joins: boolean;
  /** The addresses of the node's former servers, which get the order to stay out. */
  readonly replaces?: readonly string[];
  /** The change of members that this is part of. In a roll, `nextInRoll` brings it up to date. */
  readonly change?: MemberChange;
  readonly gate: Gate | undefined;
}

/** For the KRaft controllers. Ids are those of hosts. */
export type QuorumAction =
  | { readonly name: "await-copy" }
  | { readonly name: "add-voter"; readonly node: MemberSpec }
  | { readonly name: "remove-voter" | "unregister" | "unregister-controller"; readonly id: number }
  | { readonly name: "raise-version"; readonly version: MetadataVersion };

export type ReplicaStep =
  | {
      readonly kind: "drain";
      readonly brokers: readonly number[];
      /** No broker responded to the survey. The step finds their hosts' further brokers, and the minimums to lower. */
      readonly areTopicsUnknown?: true;
    }
  | { readonly kind: "replicate"; readonly topics: readonly ReplicaChange[] }
  /** Lets these partitions go on without their in-sync replicas, which were on these brokers. */
  | {
      readonly kind: "abandon";
      readonly brokers: readonly number[];
      /** Undefined if no broker responded to the survey, so that the step has to find them. */
      readonly partitions: readonly TopicPartition[] | undefined;
    };

/** Of one topic. The factor is changed first. */
export interface ReplicaChange {
  readonly topic: string;
  readonly factor?: number;
  readonly minIsr?: number;
}

export type FullStopCause = "protocol" | "floor";
export type StopCause = FullStopCause | "addresses";

export type Step =
  /** Uploads and unpacks the tarball beside the running programs. */
  | { readonly kind: "stage"; readonly places: readonly Place[] }
  /** Leaves the list of nodes on every server. */
  | { readonly kind: "record"; readonly roster: readonly Place[]; readonly skipped?: readonly number[] }
  /** The steps that follow belong to this stage, and reach the cluster in its way. */
  | {
      readonly kind: "begin";
      readonly stage: {
        readonly title: string | undefined;
        readonly spec: ClusterSpec;
        readonly access: Access | undefined;
      };
    }
  /** Begins an outage: the service stops on all of these at once, until a later step starts it. */
  | { readonly kind: "stop"; readonly service: Service; readonly places: readonly Place[]; readonly cause: StopCause }
  /** Waits until these members know of no broker's session, except those with these ids. */
  | { readonly kind: "expire-brokers"; readonly members: readonly MemberSpec[]; readonly except: readonly number[] }
  /** Writes the meta.properties that a running broker has lost. */
  | { readonly kind: "write-owner"; readonly place: Place; readonly path: string; readonly owner: DirectoryOwner }
  /** Writes the topic ids that Odradek derives into the topics' znodes, where Apache Kafka looks for them. */
  | { readonly kind: "store-topic-ids" }
  /** In parallel, because nothing that serves is stopped. */
  | { readonly kind: "start"; readonly updates: readonly Update[] }
  /** One at a time. Which node is last is decided again before each. */
  | { readonly kind: "roll"; readonly updates: readonly Update[] }
  | ReplicaStep
  /** Stops services for good. Their data stays. */
  | {
      readonly kind: "retire";
      readonly place: Place;
      readonly services: readonly Service[];
      readonly gate: Gate | undefined;
    }
  /** `voters` are where the leader may be, besides the cluster file's controllers. */
  | { readonly kind: "quorum"; readonly action: QuorumAction; readonly voters?: readonly MemberSpec[] }
  /** Copies the group configs from ZooKeeper into a topic. */
  | { readonly kind: "save-group-configs" }
  /** Gives Kafka 4 those configs, and the positions of Odradek's share groups. */
  | { readonly kind: "carry-groups-over" }
  | CompanionStep
  /** Sets the ACLs of all znodes. */
  | { readonly kind: "protect" }
  | { readonly kind: "check"; readonly gate: Gate };

export function updatesOf(steps: readonly Step[]): Update[] {
  return steps.flatMap((step) => (step.kind === "start" || step.kind === "roll" ? step.updates : []));
}

export function isReversible({ release, files, resumes }: Update): boolean {
  return release !== undefined || files.length > 0 || resumes;
}

/** Restarts services with the files that they have. */
export function restartOf(place: Place, services: readonly Service[], restart = services): Omit<Update, "gate"> {
  const unchanged = { release: undefined, files: [], enable: [], resumes: false, joins: false };
  return { place, stop: services, start: services, restart, ...unchanged };
}
