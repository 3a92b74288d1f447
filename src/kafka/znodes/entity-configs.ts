import { must } from "../../lib/assert.ts";
import { toError } from "../../lib/error.ts";
import { decodeConfig, type EntityConfig } from "./config.ts";
import { paths } from "./paths.ts";
import { expectCode, getChildren, getData, sendAfterSync, sendAll, ZkCode, type Step } from "./requests.ts";

export interface AllConfigs {
  /** By sanitised name. A user's client is `<user>/clients/<client>`. */
  readonly configs: ReadonlyMap<string, EntityConfig>;
  /** The names whose znode is malformed, which `configs` leaves out. */
  readonly malformed: ReadonlySet<string>;
  /** One for each of those. */
  readonly errors: readonly Error[];
}

/** Reads the config of every user and user's client, of every client, address, group or topic. */
export function* readAllConfigs(type: "users" | "clients" | "ips" | "groups" | "topics"): Step<AllConfigs> {
  const list = getChildren(`/config/${type}`);
  const names = expectCode(list, must((yield* sendAfterSync([list]))[0], "reply"), ZkCode.NO_NODE).children.toSorted();
  const parents = type === "users" ? names.map((user) => `${user}/clients`) : [];
  const lists = parents.map((parent) => getChildren(paths.config(type, parent)));
  for (const [index, reply] of (yield* sendAll(lists)).entries())
    for (const client of expectCode(must(lists[index], "request"), reply, ZkCode.NO_NODE).children)
      names.push(`${parents[index]}/${client}`);

  const configs = new Map<string, EntityConfig>();
  const malformed = new Set<string>();
  const errors: Error[] = [];
  const reads = names.map((name) => getData(paths.config(type, name)));
  for (const [index, reply] of (yield* sendAll(reads)).entries()) {
    const name = must(names[index], "name");
    const { data } = expectCode(must(reads[index], "request"), reply, ZkCode.NO_NODE);
    try {
      configs.set(name, decodeConfig(paths.config(type, name), data));
    } catch (error) {
      malformed.add(name);
      errors.push(toError(error));
    }
  }
  return { configs, malformed, errors };
}
