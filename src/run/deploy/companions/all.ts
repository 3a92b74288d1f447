import { BACKUP_COMPANION } from "../backup-timer/companion.ts";
import { REGISTRY_COMPANION } from "../schema-registry/companion.ts";
import { FOLLOWER_COMPANION } from "../standby-service/companion.ts";
import type { Companion } from "./companion.ts";

/** In the order of their installation. */
export const COMPANIONS: readonly Companion[] = [REGISTRY_COMPANION, BACKUP_COMPANION, FOLLOWER_COMPANION];
