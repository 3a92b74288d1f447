import type { MemberSpec } from "../cluster-file/spec.ts";
import type { Gate, Step } from "./steps.ts";

/** The same steps, which neither touch the nodes with these ids nor wait for them. */
export function withoutNodes(steps: readonly Step[], ids: readonly number[]): Step[] {
  if (ids.length === 0) return [...steps];
  const isKept = ({ id }: MemberSpec): boolean => !ids.includes(id);
  const relaxed = (gate: Gate): Gate => ({
    ...gate,
    members: gate.members.filter(isKept),
    controllers: gate.controllers?.filter(isKept) ?? [],
    brokers: gate.brokers.filter(isKept),
    excused: [...gate.excused, ...ids],
  });
  const kept = steps.flatMap((step): Step | [] => {
    if (step.kind === "record") return { ...step, skipped: ids };
    if (step.kind === "check") return { ...step, gate: relaxed(step.gate) };
    if (step.kind === "stage") return step.places.some(isKept) ? { ...step, places: step.places.filter(isKept) } : [];
    if (!("updates" in step)) return step;
    const updates = step.updates
      .filter(({ place }) => isKept(place))
      .map((update) => ({ ...update, gate: update.gate && relaxed(update.gate) }));
    return updates.length === 0 ? [] : { ...step, updates };
  });
  return kept.every(({ kind }) => ["record", "check", "begin"].includes(kind)) ? [] : kept;
}
