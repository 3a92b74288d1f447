import type { Assignor } from "./pools.ts";
import { rangeAssignor } from "./range-assignor.ts";
import { uniformAssignor } from "./uniform-assignor.ts";

export const assignors = { uniform: uniformAssignor, range: rangeAssignor } as const satisfies Record<string, Assignor>;

export type AssignorName = keyof typeof assignors;
