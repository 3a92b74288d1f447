import { resolve } from "node:path";
import { INTERVAL_MS_MAX, STANDBY_TIMES } from "../../../admin/standby-times.ts";
import { must } from "../../../lib/assert.ts";
import { parseDuration } from "../../../lib/text/duration.ts";
import { overlaps, readHostDirectory } from "./host-directory.ts";
import type { ClusterFile } from "./schema.ts";
import type { YamlSource } from "../../../lib/config/yaml-source.ts";
import type { ClusterSpec, StandbySpec } from "./spec.ts";

type Section = NonNullable<ClusterFile["standby"]>;
type Refuse = (key: string, message: string) => void;

/** Fills in the defaults of the section `standby`, and adds its problems to `source`. It reads none of the files that it names. */
export function readStandby(section: Section, spec: ClusterSpec, source: YamlSource): StandbySpec {
  const { directory, throttle, from, fromBootstrap, fromZookeeper, fromCommandConfig, fromProfile } = section;
  const refuse: Refuse = (key, message) => source.addProblem(["standby", key], message);

  if (spec.engine !== "odradek" || spec.kraft !== undefined)
    source.addProblem(
      ["standby"],
      "a standby needs Odradek's brokers and ZooKeeper: take over and remove this section before you set engine: apache or kraft",
    );
  const node = readHostDirectory("standby", section, spec, source);
  const { backup } = spec;
  if (backup !== undefined && backup.hostId === node?.id && overlaps(backup.directory, directory))
    refuse("directory", `the scheduled backups use ${backup.directory}: choose another directory`);
  if (from === resolve(spec.file)) refuse("from", "a cluster can't follow itself: name the source's cluster file");
  if ((from ?? fromBootstrap ?? fromCommandConfig ?? fromProfile) === undefined)
    source.addProblem(
      ["standby"],
      "name the source with a line such as from: a.yaml, or with fromBootstrap or fromProfile",
    );
  for (const [key, others] of CONFLICTS)
    for (const other of others)
      if (section[key] !== undefined && section[other] !== undefined)
        refuse(other, `${key} already names the source: keep one of the two`);
  const times = readTimes(section, refuse);

  source.throwIfInvalid();
  return {
    hostId: must(node, "the follower's host").id,
    directory,
    source: { from, fromBootstrap, fromZookeeper, fromCommandConfig, fromProfile },
    ...times,
    throttle,
  };
}

const CONFLICTS = [
  ["from", ["fromBootstrap", "fromZookeeper", "fromCommandConfig", "fromProfile"]],
  ["fromProfile", ["fromBootstrap", "fromCommandConfig"]],
] as const;

function readTimes(section: Section, refuse: Refuse): Pick<StandbySpec, keyof typeof STANDBY_TIMES> {
  const read = (key: keyof typeof STANDBY_TIMES): string => {
    const { usual, least } = STANDBY_TIMES[key];
    const value = section[key] ?? usual;
    if (msOf(value) < msOf(least)) refuse(key, `expected at least ${least}`);
    return value;
  };
  const [interval, maxLag, keep] = [read("interval"), read("maxLag"), read("keep")];
  if (msOf(interval) > INTERVAL_MS_MAX) refuse("interval", "expected at most 1d");
  else if (msOf(maxLag) < 2 * msOf(interval))
    refuse("interval", `maxLag is ${maxLag}: set it to at least twice the interval`);
  return { interval, maxLag, keep };
}

function msOf(duration: string): number {
  return must(parseDuration(duration), "duration");
}
