import { must } from "../../../lib/assert.ts";
import { brokerHosts } from "../cluster-file/brokers.ts";
import type { Instance } from "../companions/companion.ts";
import type { CompanionDeclaration, CompanionTarget } from "../companions/declaration.ts";
import { fileUpdate } from "../companions/files.ts";
import { REGISTRY_UNIT, REGISTRY_UNIT_PATH, registryHome } from "../layout.ts";
import { isSameNode, type SiteFacts } from "../survey/facts.ts";
import { registryScript, registryUnitScript, removeRegistryScript } from "./scripts.ts";
import { registryUnitText } from "./unit.ts";

const START_MS_MAX = 60_000;

export const REGISTRY_COMPANION: CompanionDeclaration = {
  name: "registry",
  unit: REGISTRY_UNIT,
  hostsIn: (spec) => (spec.ports.registry === undefined ? [] : brokerHosts(spec)),
  isOn: ({ registry, registryReleases = [] }) => registry !== undefined || registryReleases.length > 0,
  inspect: ({ survey }) => Promise.resolve({ instances: (target) => registryInstances(target, survey) }),
  install: {
    title: (where) => `Start or restart the schema registry on ${where}`,
    activity: "starting the schema registry",
    outcome: "up",
    showsFiles: false,
    script: (spec, instance, { fingerprint, timeoutMs }) =>
      registryScript(spec, unitIn(instance), fingerprint, Math.min(timeoutMs, START_MS_MAX)),
  },
  remove: {
    removed: "the schema registry",
    kept: "the schemas",
    activity: "removing the registry",
    script: removeRegistryScript,
  },
  ownRelease: {
    owner: "the schema registry",
    purpose: "the schema registry",
    home: registryHome,
    fingerprintsOn: ({ registryReleases = [] }) => registryReleases,
  },
  partOfBroker: {
    sharesPrograms: (spec, { registry }) => registry?.unit.includes(registryHome(spec)) === false,
    rewriteUnit: {
      title: (where) => `Switch the schema registry to its own programs on ${where}`,
      activity: "writing the registry's unit",
      script: (spec, instance) => registryUnitScript(spec, unitIn(instance)),
    },
  },
};

export function registryInstances({ spec, units, fingerprint }: CompanionTarget, { servers }: SiteFacts): Instance[] {
  const port = spec.ports.registry;
  if (port === undefined) return [];
  return servers.flatMap(({ place, facts }) => {
    const node = brokerHosts(spec).find((one) => isSameNode(one, place));
    if (node === undefined || facts === undefined) return [];
    const { registry } = facts;
    const unit = registryUnitText(spec, node, port, units, fingerprint);
    const files = [fileUpdate("unit", REGISTRY_UNIT_PATH, unit, registry?.unit)];
    return [{ place, facts, files, isCurrent: registry?.unit === unit && registry.isUp, starts: true }];
  });
}

function unitIn({ files }: Instance): string {
  return must(files[0], "the registry's unit").file.content;
}
