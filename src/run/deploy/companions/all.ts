import { BACKUP_COMPANION } from "../backup-timer/companion.ts";
import { REGISTRY_COMPANION } from "../schema-registry/companion.ts";
import { FOLLOWER_COMPANION } from "../standby-service/companion.ts";
import type { CompanionDeclaration } from "./declaration.ts";

/** In the order of their installation. */
export const COMPANIONS: readonly CompanionDeclaration[] = [REGISTRY_COMPANION, BACKUP_COMPANION, FOLLOWER_COMPANION];
