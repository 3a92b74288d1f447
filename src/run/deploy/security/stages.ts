import { usersOf } from "../../node/security/credentials.ts";
import {
  INTERNAL_STAGES,
  SECURING_STAGES,
  type ClusterSpec,
  type InternalListener,
  type Securing,
  type SecuringStage,
} from "../cluster-file/spec.ts";
import { internalOf } from "../listeners/on-servers.ts";
import { NOTHING_WANTED, type Wanted } from "../listeners/wanted.ts";
import { internalPort } from "../node-files/securing.ts";
import type { Stage } from "../plan/stages.ts";
import type { Access } from "../survey/reach.ts";
import type { SiteFacts, Visit } from "../survey/facts.ts";
import { uncertifiedServices, withoutNameCheck } from "./new-names.ts";
import { ROTATION_STAGES, rotationOf, type Rotation, type RotationStage } from "./rotation.ts";
import { secretFiles, type SecretFiles } from "./secret-files.ts";
import { atStage, securingOf, usesTls } from "./securing.ts";
import { accessOf, accessWith, type Vault } from "./vault.ts";

/** The security of a cluster at one time. */
export interface SecurityState {
  /** With `securing` and `logins`, and with the port on which the deployer reaches the brokers. */
  readonly spec: ClusterSpec;
  /** Undefined without security, and before a secured cluster's first deployment. */
  readonly vault: Vault | undefined;
  readonly access: Access | undefined;
  readonly rotation?: Rotation | undefined;
}

/** The steps that wait for the operator's word, because they shut clients out. */
export interface SecurityGoal {
  readonly closePlaintext?: boolean;
  readonly finishRotation?: boolean;
  readonly switchAuthority?: boolean;
}

type StageName = SecuringStage | RotationStage | InternalListener["stage"] | "certified";

export interface PathStage extends SecurityState, Pick<Stage, "title"> {
  /** Whether listeners get the certificates that were held back. */
  readonly switchesAuthority?: boolean;
}

const TITLES: Readonly<Record<StageName, string | undefined>> = {
  plain: undefined,
  listening: "accept TLS beside plaintext",
  moved: "move the brokers and the members to TLS",
  protected: "require TLS between members, and protect the znodes",
  closed: "close the plaintext ports",
  trusting: "accept the new authority and passwords beside the old ones",
  switched: "use the new keys and passwords",
  dropped: "drop the old authority and passwords",
  opened: "open a listener for the brokers themselves",
  used: "move the brokers to their own listener",
  certified: "switch the listeners to their new authority",
};

/** What the servers' files show. `site` has the cluster file's spec. */
export function asFound<Site extends SecurityState>(site: Site, servers: readonly Visit[]): Site {
  const { spec, vault } = site;
  if (!spec.security) return site;
  const securing = securingOf(spec, servers);
  const internal = internalOf({ ...spec, securing }, servers);
  const state = stateAt({ ...spec, internal }, vault, securing, vault && rotationOf(spec, servers, vault));
  const lacksNames = servers.some((visit) => uncertifiedServices(spec, visit).length > 0);
  return { ...site, ...state, access: lacksNames ? state.access && withoutNameCheck(state.access) : state.access };
}

function stateAt(
  base: ClusterSpec,
  stored: Vault | undefined,
  securing: Securing | undefined,
  rotation: Rotation | undefined,
): SecurityState {
  const spec = atStage(base, securing);
  if (stored === undefined) return { spec, vault: undefined, access: undefined, rotation: undefined };
  const previous = rotation && { certificates: rotation.authorities, authority: stored.previous?.authority };
  const vault = { ...stored, previous };
  const overlaps = rotation !== undefined && rotation.stage !== "dropped";
  const superUsers = [...(overlaps ? rotation.logins.keys() : []), ...Object.values(usersOf(vault.secrets))];
  return {
    spec: { ...spec, logins: { superUsers, hasOldEncoderSecret: overlaps } },
    vault,
    access: usesTls(spec) ? (borrowedAccess(vault, rotation) ?? accessOf(vault)) : undefined,
    rotation,
  };
}

/** Until all nodes accept the new secrets, the deployer uses a broker's. */
function borrowedAccess({ secrets }: Vault, rotation: Rotation | undefined): Access | undefined {
  if (rotation?.stage !== "trusting" || rotation.isAccepted) return undefined;
  const { logins, brokers } = rotation;
  const authorities = [secrets.authority.certificate, ...rotation.authorities];
  const { user = "", identity } = [...brokers.values()].find((one) => one.identity !== undefined) ?? {};
  return identity && accessWith({ authorities, user, password: logins.get(user) ?? "", identity });
}

/** From the state that was found to the last one that this run may reach. */
export function securityPath(found: SecurityState, goal: SecurityGoal): PathStage[] {
  const { vault } = found;
  let { spec, rotation } = found;
  let { securing } = spec;
  const isWaiting = rotation?.stage === "trusting" && rotation.isAccepted;
  const path: PathStage[] = [
    { spec, vault, access: found.access, rotation, title: rotation && !isWaiting ? TITLES[rotation.stage] : undefined },
  ];
  const add = (stage: StageName): unknown =>
    path.push({
      ...stateAt(spec, vault, securing, rotation),
      title: TITLES[stage],
      switchesAuthority: stage === "certified",
    });
  if (rotation !== undefined) {
    const goesOn = goal.finishRotation === true || rotation.stage !== "trusting";
    rotation = { ...rotation, isAccepted: true };
    for (const stage of goesOn ? after(ROTATION_STAGES, rotation.stage) : []) {
      rotation = { ...rotation, stage };
      add(stage);
    }
  }
  if (securing !== undefined)
    for (const stage of after(SECURING_STAGES, securing.stage)) {
      if (stage === "closed" && goal.closePlaintext !== true) break;
      securing = { ...securing, stage };
      add(stage);
    }
  const port = internalPort(spec);
  if (port !== undefined)
    for (const stage of spec.internal ? after(INTERNAL_STAGES, spec.internal.stage) : INTERNAL_STAGES) {
      spec = { ...spec, internal: { stage, port } };
      add(stage);
    }
  if (goal.switchAuthority === true) add("certified");
  return path;
}

function after<Name>(stages: readonly Name[], stage: Name): Name[] {
  return stages.slice(stages.indexOf(stage) + 1);
}

/** The state once the last stage of a path is complete. */
export function asLeft({ spec, vault, rotation }: SecurityState): SecurityState {
  const pending = rotation?.stage === "trusting" ? { ...rotation, isAccepted: true } : undefined;
  return stateAt(spec, vault, spec.securing, pending);
}

/** Issues the keys that the stages need. One that a stage has got stays in the later ones if it is good for them. */
export async function securityStages(
  path: readonly PathStage[],
  survey: SiteFacts,
  nowMs: number,
  wanted: Wanted = NOTHING_WANTED,
): Promise<Stage[]> {
  const stages: Stage[] = [];
  let files: SecretFiles | undefined;
  for (const { title, spec, vault, access, rotation, switchesAuthority = false } of path) {
    if (vault !== undefined && spec.securing?.stage !== "plain")
      files = await secretFiles(spec, survey, vault.secrets, nowMs, {
        rotation,
        former: vault.previous?.authority,
        planned: files,
        certifying: { wanted, servers: survey.servers, switchesAuthority },
      });
    stages.push({ title, spec, secretFiles: files, access });
  }
  return stages;
}
