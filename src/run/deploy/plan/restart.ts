import { brokersOf } from "../cluster-file/brokers.ts";
import { controllersOf, membersOf, type ClusterSpec } from "../cluster-file/spec.ts";
import { ALL_SERVICES } from "../layout.ts";
import { isRunning, isStarted, unitOf, type SiteFacts } from "../survey/facts.ts";
import { inRollOrder } from "./gate.ts";
import { withoutSkipped } from "./skip.ts";
import { restartOf, type Step, type Update } from "./steps.ts";

/** Restarts the nodes with these ids as they are. What is down goes first, and needs no gate. */
export function planRestart(spec: ClusterSpec, survey: SiteFacts, ids: readonly number[]): Step[] {
  const { servers, cluster } = survey;
  const gate = { members: membersOf(spec), controllers: controllersOf(spec), brokers: brokersOf(spec), excused: [] };
  const updates = (running: boolean): Update[] =>
    servers
      .filter(({ place }) => ids.includes(place.id))
      .map((visit) => {
        const services = ALL_SERVICES.filter(
          (service) => unitOf(visit.facts, service).isLoaded && isRunning(cluster, visit, service) === running,
        );
        const started = services.filter((service) => isStarted(unitOf(visit.facts, service)));
        return { ...restartOf(visit.place, services, started), gate: running ? gate : undefined };
      })
      .filter(({ start }) => start.length > 0);
  const steps = [
    { kind: "start", updates: updates(false) },
    { kind: "roll", updates: inRollOrder(cluster, updates(true)) },
  ] as const;
  return withoutSkipped([...steps.filter((step) => step.updates.length > 0), { kind: "check", gate }], spec, survey);
}
