import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { writeConfig } from "../../../src/cli/container/files.ts";
import type { Machine } from "../../../src/run/container/machine.ts";
import { translate } from "../../../src/run/container/translate.ts";
import { settingLines, type Files } from "./file-listing.ts";

/** What the image's entry point writes to `run`, and the JVM options and member id that it sets. */
export function containerFiles(
  run: string,
  machine: Pick<Machine, "environment" | "hostName"> & Partial<Machine>,
): Files {
  const plan = translate({
    name: machine.hostName,
    address: "172.18.0.2",
    isRoutedFromHost: false,
    hasHostNetwork: false,
    memoryBytes: undefined,
    mountPoints: new Set(),
    exists: () => false,
    read: (path) => readFileSync(path),
    run: () => "7",
    ...machine,
    environment: { ...machine.environment, ODRADEK_RUN_DIR: run },
  });
  writeConfig(plan);
  const files = readdirSync(run, { recursive: true, encoding: "utf8" })
    .filter((name) => statSync(join(run, name)).isFile())
    .toSorted()
    .map((name) => {
      const text = readFileSync(join(run, name), "utf8");
      return [name, name.endsWith(".properties") ? settingLines(text) : text];
    });
  const others = Object.entries({ options: plan.environment["ODRADEK_JAVA_OPTIONS"], myid: plan.member?.id });
  const all = [...files, ...others].filter(([, text]) => text !== undefined);
  return Object.fromEntries(all.map(([name, text]) => [name, String(text).replaceAll(run, "/run/odradek")]));
}
