import { dirname, resolve } from "node:path";
import { ACLS_MAX } from "../../admin/acl-plan.ts";
import { characterSlip } from "../../admin/rules/slips.ts";
import { slipText } from "../../admin/rules/slip-texts.ts";
import { quotaEntityText } from "../../disaster-recovery/backup/access-keys.ts";
import { topicNameProblem } from "../../kafka/protocol/topic-name.ts";
import { scramMechanisms } from "../../kafka/security/sasl/mechanism.ts";
import { lookalikeIn } from "../../lib/config/mistakes.ts";
import { ConfigError, type ConfigNote } from "../../lib/config/read.ts";
import { unknownKeyAdvice, YamlSource, type KeyPath } from "../../lib/config/yaml-source.ts";
import { OperationalError } from "../../lib/error.ts";
import {
  EVERYTHING,
  isReservedTopic,
  type Declared,
  type DeclaredAcl,
  type DeclaredTopic,
  type DeclaredUser,
} from "../declared.ts";
import { aclsOfEntry, configValue, quotaOfEntry, splitSubjectsOf } from "./entries.ts";
import { fileSchema, type AclEntry, type TopicEntry, type UserEntry } from "./schema.ts";

/** Problems are returned, because the caller is in another bundle, which has error classes of its own. */
export function parseDeclared(text: string, file: string): Declared | { readonly problems: readonly ConfigNote[] } {
  try {
    return new Reader(text, file).read();
  } catch (error) {
    if (error instanceof ConfigError) return { problems: error.problems };
    throw error;
  }
}

/** Of the names in all of a file's ACLs. */
const ACL_CHARACTERS_MAX = 20_000_000;

function keyAdvice(key: string, known: readonly string[]): string {
  return key.includes("=")
    ? "between braces, YAML ends a value at each comma, so put a certificate's subject in quotes"
    : unknownKeyAdvice(key, known);
}

class Reader {
  readonly #source: YamlSource;
  readonly #file: string;

  constructor(text: string, file: string) {
    this.#source = new YamlSource(text, file, keyAdvice);
    this.#file = file;
  }

  read(): Declared {
    const content = this.#source.read(fileSchema);
    const { owns = [], topics, users, acls, quotas } = content;
    // A failed export leaves such a file, and every cluster would match it.
    if (Object.keys(content).length === 0) this.#source.addProblem([], "the file is empty: odradek export writes one");
    for (const prefix of owns) {
      const slip = characterSlip(prefix);
      if (slip !== undefined) this.#source.addProblem(["owns"], slipText({ ...slip, field: "name" }));
      if (prefix !== EVERYTHING && /[*,]/.test(prefix))
        this.#source.addProblem(["owns"], `"${prefix}": expected prefixes such as [shop., billing.], or "*" for all`);
    }
    const declared: Declared = {
      owns,
      topics: Object.entries(topics ?? {}).map(([name, entry]) => this.#topic(name, entry ?? {})),
      users: Object.entries(users ?? {}).map(([name, entry]) => this.#user(name, entry ?? {})),
      acls: this.#acls(acls ?? []),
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

  #acls(entries: readonly AclEntry[]): DeclaredAcl[] {
    const all: DeclaredAcl[] = [];
    let characters = 0;
    for (const [index, entry] of entries.entries()) {
      const path = ["acls", index];
      const [place, splitSubjects] = [this.#place(path), splitSubjectsOf(entry)];
      for (const acl of this.#at(path, () => aclsOfEntry(entry)) ?? []) {
        all.push({ acl, place, splitSubjects });
        characters += acl.principal.length + acl.name.length + acl.host.length;
      }
      if (all.length <= ACLS_MAX && characters <= ACL_CHARACTERS_MAX) continue;
      const limit = `${ACLS_MAX} ACLs, or ${ACL_CHARACTERS_MAX} characters in their names`;
      this.#source.addProblem(path, `the file stands for more than ${limit}: use prefixes, or split the file`);
      break;
    }
    return all;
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
