import { usersOf } from "../../node/security/credentials.ts";
import { SECURING_STAGES, type ClusterSpec, type Securing, type SecuringStage } from "../cluster-file/spec.ts";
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
}

const TITLES: Readonly<Record<SecuringStage | RotationStage, string | undefined>> = {
  plain: undefined,
  listening: "accept TLS beside plaintext",
  moved: "move the brokers and the members to TLS",
  protected: "require TLS between members, and protect the znodes",
  closed: "close the plaintext ports",
  trusting: "accept the new authority and passwords beside the old ones",
  switched: "use the new keys and passwords",
  dropped: "drop the old authority and passwords",
};

/** What the servers' files show. `site` has the cluster file's spec. */
export function asFound<Site extends SecurityState>(site: Site, servers: readonly Visit[]): Site {
  const { spec, vault } = site;
  if (!spec.security) return site;
  const state = stateAt(spec, vault, securingOf(spec, servers), vault && rotationOf(spec, servers, vault));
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
export function securityPath(found: SecurityState, goal: SecurityGoal): (SecurityState & Pick<Stage, "title">)[] {
  const { spec, vault } = found;
  let { rotation } = found;
  let { securing } = spec;
  const isWaiting = rotation?.stage === "trusting" && rotation.isAccepted;
  const path: (SecurityState & Pick<Stage, "title">)[] = [
    { spec, vault, access: found.access, rotation, title: rotation && !isWaiting ? TITLES[rotation.stage] : undefined },
  ];
  const add = (stage: SecuringStage | RotationStage): unknown =>
    path.push({ ...stateAt(spec, vault, securing, rotation), title: TITLES[stage] });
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
  path: readonly (SecurityState & Pick<Stage, "title">)[],
  survey: SiteFacts,
  nowMs: number,
): Promise<Stage[]> {
  const stages: Stage[] = [];
  let files: SecretFiles | undefined;
  for (const { title, spec, vault, access, rotation } of path) {
    if (vault !== undefined && spec.securing?.stage !== "plain")
      files = await secretFiles(spec, survey, vault.secrets, nowMs, {
        rotation,
        former: vault.previous?.authority,
        planned: files,
      });
    stages.push({ title, spec, secretFiles: files, access });
  }
  return stages;
}
