import { must } from "../../../lib/assert.ts";
import { decodeProperties } from "../../../lib/java/properties.ts";
import { hasOriginal } from "../adopt/original.ts";
import { isBroker } from "../cluster-file/brokers.ts";
import type { BrokerService, Service } from "../cluster-file/spec.ts";
import { hasZnodes } from "../identity/stored-data.ts";
import { ALL_SERVICES, servicesWith } from "../layout.ts";
import { fileChanges, type FileUpdate } from "../node-files/changes.ts";
import type { NodeFile } from "../node-files/files.ts";
import type { Place } from "../remote/fleet.ts";
import { isRunning, isStarted, unitOf, type ClusterView, type Release, type Visit } from "../survey/facts.ts";
import type { Update } from "./steps.ts";

/** An installation by hand is judged by its build and its Node.js. Many builds have one version, so that number proves nothing. */
export function isSameRelease(installed: Release | undefined, wanted: Release): boolean {
  if (installed?.engine !== wanted.engine || installed.version !== wanted.version || installed.build !== wanted.build)
    return false;
  if (installed.runtime !== wanted.runtime) return false;
  if (installed.fingerprint !== undefined) return installed.fingerprint === wanted.fingerprint;
  return installed.engine === "apache" || installed.build !== undefined;
}

/** A server as it will be after the steps that have been planned so far. */
export class PlannedServer {
  readonly place: Place;
  readonly isReachable: boolean;
  readonly running: Set<Service>;
  /** The services that have a process, even if they have not joined the cluster. */
  readonly started: Set<Service>;
  /** The services that have a unit. */
  readonly installed: Set<Service>;
  /** Whether its member has the ensemble's data. */
  readonly hasZnodes: boolean;
  release: Release | undefined;
  readonly #files: Map<string, Buffer>;
  readonly #enabled: Set<Service>;
  readonly #toRestart: Set<Service>;
  readonly #savedRelease: Update["savedRelease"];
  #isUnfinished: boolean;

  constructor(visit: Visit, cluster: ClusterView) {
    const { place, facts } = visit;
    const where = (holds: (service: Service) => boolean): Set<Service> => new Set(ALL_SERVICES.filter(holds));
    this.place = { id: place.id, address: place.address, sshHost: place.sshHost };
    this.isReachable = facts !== undefined;
    this.running = where((service) => isRunning(cluster, visit, service));
    this.started = where((service) => isStarted(unitOf(facts, service)));
    this.installed = where((service) => unitOf(facts, service).isLoaded);
    this.hasZnodes = hasZnodes(facts);
    this.release = facts?.release;
    this.#files = new Map(facts?.files);
    this.#enabled = where((service) => unitOf(facts, service).isEnabled);
    this.#toRestart = new Set(facts?.unfinished?.toRestart);
    this.#savedRelease = facts?.unfinished?.savedRelease;
    this.#isUnfinished = facts?.unfinished !== undefined;
  }

  get runningBrokers(): BrokerService[] {
    return ALL_SERVICES.filter(isBroker).filter((service) => this.running.has(service));
  }

  /** The value of a setting in one of its properties files. */
  setting(path: string, key: string): string | undefined {
    const bytes = this.#files.get(path);
    return bytes && decodeProperties(bytes, path).get(key)?.value;
  }

  #toWrite(files: readonly NodeFile[], changesRelease: boolean): FileUpdate[] {
    const compared = files.map((file) => {
      const existing = this.#files.get(file.path);
      return { file, changes: existing && fileChanges(file, existing) };
    });
    const changed = compared.filter(({ changes }) => changes?.length !== 0);
    // The original must be stored before the unit or the programs that it describes are gone.
    const storesOriginal = ({ path, content, service }: NodeFile): boolean => {
      const isTouched = changesRelease || changed.some(({ file }) => file.service === service);
      const isOutdated = hasOriginal(content) && this.#files.get(path)?.toString() !== content;
      return isTouched && isOutdated;
    };
    return compared.filter((one) => changed.includes(one) || storesOriginal(one.file));
  }

  /** Brings the services that `files` belong to up, with these files. Undefined if they already are. */
  update(files: readonly NodeFile[], wanted: Release | undefined): Omit<Update, "gate" | "joins"> | undefined {
    const services = ALL_SERVICES.filter((service) => files.some((file) => file.service === service));
    const release = wanted === undefined || isSameRelease(this.release, wanted) ? undefined : wanted;
    const changed = this.#toWrite(files, release !== undefined);
    const isStale = (service: Service): boolean =>
      this.#toRestart.has(service) ||
      changed.some(({ file }) => file.service === service && file.reloadedOnPort === undefined);
    const stop = release === undefined ? services.filter(isStale) : servicesWith([...services, ...this.installed]);
    const enable = services.filter((service) => !this.#enabled.has(service));
    const resumes = this.#isUnfinished;
    const start = services.filter((service) => resumes || stop.includes(service) || !this.running.has(service));
    if (start.length === 0 && enable.length === 0 && changed.length === 0) return undefined;

    const restart = start.filter((service) => stop.includes(service) && this.started.has(service));
    for (const service of stop) this.started.delete(service);
    const exchange = release && { from: this.release, to: release };
    this.release = release ?? this.release;
    for (const { file } of changed) this.#files.set(file.path, Buffer.from(file.content));
    for (const service of services) {
      for (const set of [this.running, this.started, this.installed, this.#enabled]) set.add(service);
      this.#toRestart.delete(service);
    }
    this.#isUnfinished = this.#toRestart.size > 0;
    const savedRelease = resumes ? this.#savedRelease : undefined;
    return {
      place: this.place,
      release: exchange,
      files: changed,
      enable,
      stop,
      start,
      restart,
      resumes,
      savedRelease,
    };
  }
}

export function serverOf(servers: readonly PlannedServer[], id: number): PlannedServer {
  return must(
    servers.find(({ place }) => place.id === id),
    "server of a node",
  );
}
