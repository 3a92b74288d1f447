import { updatesOf, type Step } from "../plan/steps.ts";
import type { Place } from "../remote/fleet.ts";
import { isSameNode, type SiteFacts, type Visit } from "../survey/facts.ts";
import type { Companion, CompanionStep, Instance } from "./companion.ts";
import type { CompanionTarget, Inspection } from "./declaration.ts";

/**
 * Adds a companion's steps to those of the cluster. It goes before its host or its programs can, and comes once the cluster
 * is healthy.
 */
export function withCompanion(
  steps: readonly Step[],
  companion: Companion,
  inspection: Inspection,
  target: CompanionTarget,
  survey: SiteFacts,
): Step[] {
  const { ownRelease, partOfBroker } = companion;
  const { spec, fingerprint } = target;
  const hosts = companion.hostsIn(spec);
  const visits = partOfBroker === undefined ? [...survey.servers, ...survey.departed] : survey.servers;
  const unwanted = placesWith(companion, visits).filter((place) => !hosts.some((host) => isSameNode(host, place)));

  const fingerprintsOf = ({ facts }: Instance): readonly string[] => ownRelease?.fingerprintsOn(facts) ?? [];
  const hasOnlyItsRelease = (instance: Instance): boolean => fingerprintsOf(instance).join() === (fingerprint ?? "");
  const lacksRelease = (instance: Instance): boolean =>
    fingerprint !== undefined && !fingerprintsOf(instance).includes(fingerprint);
  // It restarts with its broker anyway, but only its own step checks that it comes back.
  const isRolled = ({ place }: Instance): boolean => partOfBroker !== undefined && startsBroker(steps, place);
  const losesPrograms = (instance: Instance): boolean =>
    fingerprint !== undefined && isRolled(instance) && partOfBroker?.sharesPrograms(spec, instance.facts) === true;
  const due = inspection.instances(target).filter((one) => !one.isCurrent || !hasOnlyItsRelease(one) || isRolled(one));

  const common = { kind: "companion", companion } as const;
  const preparations = withoutIdle([
    { ...common, action: "remove", places: unwanted, isLast: hosts.length === 0 },
    { ...common, action: "upload", places: due.filter(lacksRelease).map(({ place }) => place) },
    { ...common, action: "rewrite-unit", instances: due.filter(losesPrograms) },
  ]);
  const installation = withoutIdle([{ ...common, action: "install", instances: due }]);
  const needsZooKeeper = companion.monitoring !== undefined;
  return needsZooKeeper ? [...steps, ...preparations, ...installation] : [...preparations, ...steps, ...installation];
}

export function placesWith({ isOn }: Companion, visits: readonly Visit[]): Place[] {
  return visits.filter(({ facts }) => facts !== undefined && isOn(facts)).map(({ place }) => place);
}

export function placesOf(step: CompanionStep): readonly Place[] {
  return "places" in step ? step.places : step.instances.map(({ place }) => place);
}

function withoutIdle(steps: readonly CompanionStep[]): CompanionStep[] {
  return steps.filter((step) => placesOf(step).length > 0);
}

function startsBroker(steps: readonly Step[], place: Place): boolean {
  return updatesOf(steps).some((update) => isSameNode(update.place, place) && update.start.includes("kafka"));
}
