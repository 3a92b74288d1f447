import { parseEnsemble, voters, type Ensemble } from "../../config/ensemble.ts";
import { OpCode } from "../../protocol/op-codes.ts";
import type { Transaction } from "../../protocol/transactions.ts";

/** Changes of a member's config. Each must be on disk before any later effect is performed. */
export type ConfigEffect =
  /** The leader has proposed this config or, if undefined, has none pending. */
  | { readonly kind: "proposeConfig"; readonly ensemble: Ensemble | undefined }
  /** The config is committed. */
  | { readonly kind: "activateConfig"; readonly ensemble: Ensemble };

/** A member's committed and proposed config, for a member with reconfigEnabled. */
export interface Configs {
  readonly next: Ensemble | undefined;
  /** Resolves once the change is on disk. */
  change(effect: ConfigEffect): Promise<void>;
}

/** The config that a reconfig transaction proposes; undefined if it is another transaction, or malformed. */
export function ensembleIn({ body }: Transaction): Ensemble | undefined {
  return body.type === OpCode.reconfig ? parseEnsemble(body.record.data?.toString() ?? "") : undefined;
}

/** Whether a leader can go on leading: it must still vote, at the same quorum address. */
export function staysLeader(id: number, before: Ensemble, after: Ensemble): boolean {
  const [was, is] = [before, after].map((ensemble) => voters(ensemble).find((member) => member.id === id));
  return is !== undefined && is.host === was?.host && is.quorumPort === was.quorumPort;
}
