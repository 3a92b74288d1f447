import { dirname, resolve } from "node:path";
import { quotaEntityText } from "../../disaster-recovery/backup/access-keys.ts";
import { topicNameProblem } from "../../kafka/protocol/topic-name.ts";
import { scramMechanisms } from "../../kafka/security/sasl/mechanism.ts";
import { lookalikeIn } from "../../lib/config/mistakes.ts";
import { ConfigError, type ConfigNote } from "../../lib/config/read.ts";
import { YamlSource, type KeyPath } from "../../lib/config/yaml-source.ts";
import { OperationalError } from "../../lib/error.ts";
import { EVERYTHING, isReservedTopic, type Declared, type DeclaredTopic, type DeclaredUser } from "../declared.ts";
import { aclsOfEntry, checkName, checkUserName, configValue, quotaOfEntry } from "./entries.ts";
import { fileSchema, type TopicEntry, type UserEntry } from "./schema.ts";

/** Problems are returned, because the caller is in another bundle, which has error classes of its own. */
export function parseDeclared(text: string, file: string): Declared | { readonly problems: readonly ConfigNote[] } {
  try {
    return new Reader(text, file).read();
  } catch (error) {
    if (error instanceof ConfigError) return { problems: error.problems };
    throw error;
  }
}

class Reader {
  readonly #source: YamlSource;
  readonly #file: string;

  constructor(text: string, file: string) {
    this.#source = new YamlSource(text, file);
    this.#file = file;
  }

  read(): Declared {
    const content = this.#source.read(fileSchema);
    const { owns = [], topics, users, acls, quotas } = content;
    // A failed export leaves such a file, and every cluster would match it.
    if (Object.keys(content).length === 0) this.#source.addProblem([], "the file is empty: odradek export writes one");
    for (const prefix of owns) {
      this.#at(["owns"], () => checkName(prefix));
      if (prefix !== EVERYTHING && /[*,]/.test(prefix))
        this.#source.addProblem(["owns"], `"${prefix}": expected prefixes such as [shop., billing.], or "*" for all`);
    }
    const declared: Declared = {
      owns,
      topics: Object.entries(topics ?? {}).map(([name, entry]) => this.#topic(name, entry ?? {})),
      users: Object.entries(users ?? {}).map(([name, entry]) => this.#user(name, entry ?? {})),
      acls: (acls ?? []).flatMap((entry, index) => {
        const place = this.#place(["acls", index]);
        return (this.#at(["acls", index], () => aclsOfEntry(entry)) ?? []).map((acl) => ({ acl, place }));
      }),
      quotas: [],
    };
    const byEntity = new Map<string, Declared["quotas"][number]>();
    for (const [index, entry] of (quotas ?? []).entries()) {
      const path = ["quotas", index];
      const quota = this.#at(path, () => quotaOfEntry(entry));
      if (quota === undefined) continue;
      const name = quotaEntityText(quota.entity);
      const earlier = byEntity.get(name);
      if (earlier !== undefined) this.#source.addProblem(path, `${name} is also at ${earlier.place}: join the entries`);
      byEntity.set(name, { ...quota, place: this.#place(path) });
    }
    this.#source.throwIfInvalid();
    return { ...declared, quotas: [...byEntity.values()] };
  }

  #topic(name: string, entry: TopicEntry): DeclaredTopic {
    const path = ["topics", name];
    const problem = isReservedTopic(name)
      ? "the cluster manages this topic by itself: remove it from the file"
      : (lookalikeIn(name) ?? topicNameProblem(name));
    if (problem !== undefined) this.#source.addProblem(path, problem);
    const configs = Object.entries(entry.config ?? {}).map(([key, value]) => {
      const text = this.#at([...path, "config", key], () => configValue(key, [value].flat().join(",")));
      return [key, text ?? ""] as const;
    });
    return {
      name,
      place: this.#place(path),
      partitions: entry.partitions,
      replicationFactor: entry.replicationFactor,
      isProtected: entry.protected,
      configs: Object.fromEntries(configs),
    };
  }

  #user(name: string, { passwordVariable: variable, passwordFile, mechanisms, iterations }: UserEntry): DeclaredUser {
    const path = ["users", name];
    this.#at(path, () => checkUserName(name));
    if (variable !== undefined && passwordFile !== undefined)
      this.#source.addProblem(path, "give either passwordVariable or passwordFile");
    // The value is not quoted, because it may be the password itself.
    if (variable !== undefined && !/^[A-Z_][A-Z\d_]*$/.test(variable))
      this.#source.addProblem([...path, "passwordVariable"], "expected a name in capitals, such as SHOP_PASSWORD");
    const file = passwordFile === undefined ? undefined : { file: resolve(dirname(this.#file), passwordFile) };
    return {
      name,
      place: this.#place(path),
      password: variable === undefined ? file : { variable },
      mechanisms: [...new Set(mechanisms ?? scramMechanisms)].toSorted(),
      iterations,
    };
  }

  #place(path: KeyPath): string {
    return `${this.#file}:${this.#source.lineOf(path)}`;
  }

  /** Notes the mistake that `read` throws. */
  #at<T>(path: KeyPath, read: () => T): T | undefined {
    try {
      return read();
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
      this.#source.addProblem(path, error.message);
      return undefined;
    }
  }
}
