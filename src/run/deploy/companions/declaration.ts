import type { CheckResult } from "../../../admin/finding.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import type { UnitTemplates } from "../node-files/units.ts";
import type { FollowedSource, LoginFiles } from "../standby-service/source.ts";
import type { SiteFacts } from "../survey/facts.ts";
import type { Site } from "../survey/survey.ts";
import type { Companion, Instance } from "./companion.ts";

/** Adds to a companion how deploy finds out what it needs. The steps of a plan do without that. */
export interface CompanionDeclaration extends Companion {
  /** Reads what the survey lacks. Undefined leaves the companion as it is on all servers. Throws a `SilentServer`. */
  readonly inspect: (situation: Situation) => Promise<Inspection | undefined>;
}

export interface Situation {
  readonly spec: ClusterSpec;
  readonly survey: SiteFacts;
  /** As the plan's first step reaches it. */
  readonly site: Site;
  /** Before any change of its security is prepared. */
  readonly givenSite: Site;
  /** Reads from the operator's machine how to reach the cluster that this one follows. */
  readonly readSource: (installed: LoginFiles) => Promise<FollowedSource>;
}

export interface Inspection {
  readonly check?: CheckResult;
  /** What each host that could be read is to have. It does no I/O. */
  readonly instances: (target: CompanionTarget) => Instance[];
}

export interface CompanionTarget {
  readonly spec: ClusterSpec;
  readonly units: UnitTemplates;
  /** Of the release that the companion gets to itself under Apache's engine. */
  readonly fingerprint: string | undefined;
}
