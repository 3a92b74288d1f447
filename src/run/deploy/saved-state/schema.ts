import { z } from "zod";

const texts = z.record(z.string(), z.string());
const original = z.object({ settings: texts, variables: texts, environmentFiles: z.array(z.string()) });

const host = z.object({
  id: z.int(),
  address: z.string(),
  plaintextListener: z.object({ bound: z.string(), advertised: z.string() }).optional(),
  /** What each service was adopted with. */
  kafka: original.optional(),
  zookeeper: original.optional(),
});

export const savedStateSchema = z.object({
  /** Of a cluster that was secured while it ran. `plaintextPort` is missing once it is closed. */
  securedLater: z.object({ securePort: z.int(), plaintextPort: z.int().optional() }).optional(),
  /** Set if it is held below its default, because some topics have too few replicas. */
  minInsyncReplicas: z.int().positive().optional(),
  hosts: z.array(host),
});

/** What deploy reads from the servers and not from the cluster file. The operator's copy stands in once all of them are lost. */
export type SavedState = z.output<typeof savedStateSchema>;
export type SavedHost = z.output<typeof host>;

export const NO_STATE: SavedState = { hosts: [] };
