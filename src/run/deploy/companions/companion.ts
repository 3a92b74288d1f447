import type { ClusterSpec, HostSpec } from "../cluster-file/spec.ts";
import type { FileUpdate } from "../node-files/changes.ts";
import type { Place } from "../remote/fleet.ts";
import type { Script } from "../remote/script.ts";
import type { ServerFacts } from "../survey/facts.ts";
import type { Reach } from "../survey/reach.ts";

/** A service that runs an `odradek` command beside a broker. See docs/internals/deploy.md. */
export interface Companion {
  /** Part of the JSON output: the kinds of its steps are NAME, stage-NAME, NAME-unit and remove-NAME. */
  readonly name: string;
  /** Its name in the journal. */
  readonly unit: string;
  /** The hosts that are to have it. */
  readonly hostsIn: (spec: ClusterSpec) => readonly HostSpec[];
  /** Whether the server has any part of it that a deploy has put there. */
  readonly isOn: (facts: ServerFacts) => boolean;
  readonly install: Installation;
  readonly remove: Removal;
  /** Without it, the companion needs Odradek's brokers. */
  readonly ownRelease?: OwnRelease;
  readonly partOfBroker?: PartOfBroker;
  readonly monitoring?: Monitoring;
}

/** A companion on one server. */
export interface Instance {
  readonly place: Place;
  readonly facts: ServerFacts;
  /** All of its files, in the order in which they are written. */
  readonly files: readonly FileUpdate[];
  /** Whether it has these files, and runs if it is to run. */
  readonly isCurrent: boolean;
  readonly starts: boolean;
  /** For how long it keeps deleted records, now and afterwards. Undefined is forever. */
  readonly keep?: { readonly from: string | undefined; readonly to: string | undefined };
}

export interface Installation {
  /** `where` lists the servers. */
  readonly title: (where: string, starts: boolean) => string;
  /** For "ACTIVITY failed". */
  readonly activity: string;
  /** Printed for each instance that has started. */
  readonly outcome?: string;
  /** Whether the plan lists the files. */
  readonly showsFiles: boolean;
  readonly script: (spec: ClusterSpec, instance: Instance, options: InstallOptions) => Script;
}

export interface InstallOptions {
  /** Of the own release to keep. */
  readonly fingerprint: string | undefined;
  readonly timeoutMs: number;
}

/** A script that is the same for every server. */
export interface Action {
  readonly activity: string;
  readonly script: (spec: ClusterSpec) => Script;
}

export interface Removal extends Action {
  /** For "remove REMOVED, and keep KEPT". */
  readonly removed: string;
  readonly kept: string;
}

/** The copy of Odradek that a companion runs beside Apache's broker. */
export interface OwnRelease {
  /** For "Upload OWNER's programs". */
  readonly owner: string;
  /** For "For PURPOSE: FINDING". */
  readonly purpose: string;
  /** Holds a folder for each release, named by its fingerprint. */
  readonly home: (spec: ClusterSpec) => string;
  readonly fingerprintsOn: (facts: ServerFacts) => readonly string[];
}

/** The companion restarts with its broker, and the script that removes the broker removes it too. */
export interface PartOfBroker {
  /** Whether its installed unit runs the broker's programs. */
  readonly sharesPrograms: (spec: ClusterSpec, facts: ServerFacts) => boolean;
  /** Writes its unit without a restart, before Apache's programs replace the shared ones. */
  readonly rewriteUnit: {
    readonly title: (where: string) => string;
    readonly activity: string;
    readonly script: (spec: ClusterSpec, instance: Instance) => Script;
  };
}

/** The cluster warns if the companion does not run. That is kept in ZooKeeper, so all its steps wait for a healthy cluster. */
export interface Monitoring {
  readonly begin: (cluster: Reach, warn: (line: string) => void) => Promise<void>;
  readonly end: (cluster: Reach, warn: (line: string) => void) => Promise<void>;
  /** Comes before `end`, because a companion that still ran would begin the monitoring again. */
  readonly stop: Action;
}

export type CompanionStep = { readonly kind: "companion"; readonly companion: Companion } & (
  | { readonly action: "upload"; readonly places: readonly Place[] }
  | { readonly action: "rewrite-unit"; readonly instances: readonly Instance[] }
  /** One server at a time. */
  | { readonly action: "install"; readonly instances: readonly Instance[] }
  /** With `isLast`, no other host takes over. The companion's data always stays. */
  | { readonly action: "remove"; readonly places: readonly Place[]; readonly isLast: boolean }
);
