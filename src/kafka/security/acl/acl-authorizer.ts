import type { Steps } from "../../../lib/async/steps.ts";
import {
  ANY_TOPIC,
  principalText,
  type Action,
  type Authorizer,
  type Principal,
  type Requester,
  type Resource,
} from "../../network/authorizer.ts";
import { aclHost, type Acl, type AclFilter, type AclPattern, type Operation } from "../../protocol/acls.ts";
import type { AclsRead } from "../../znodes/acl-changes.ts";
import { AclIndex, EVERY_OPERATION, operationBit, type Operations, type PatternAcls } from "./acl-index.ts";
import type { DenialLog } from "./denial-log.ts";

export interface AclAuthorizerOptions {
  readonly superUsers: readonly Principal[];
  /** allow.everyone.if.no.acl.found */
  readonly allowsWithoutAcls: boolean;
  readonly denials: Pick<DenialLog, "add">;
}

/** Clients choose the names, so the cache is limited in both. When it is full, it is emptied. */
const CACHED_DECISIONS_MAX = 100_000;
const CACHED_NAME_LENGTH_MAX = 255;
const CACHED_REQUESTERS_MAX = 4096;

/** One requester's decisions, by resource type and name. */
type Decisions = Record<Resource["type"], Map<string, Operations>> & { anyTopic: Operations | undefined };

/** Kafka's AclAuthorizer, without its I/O. */
export class AclAuthorizer implements Authorizer {
  readonly #options: AclAuthorizerOptions;
  /** The principal types, by name. */
  readonly #superUsers = new Map<string, string[]>();
  #index = new AclIndex();
  /** By principal and host. A connection keeps its principal object, so a hit builds no key. */
  #decisions = new WeakMap<Principal, Map<string, Decisions>>();
  #decisionCount = 0;
  /** By host and principal's name, so that connections share it: this decision visits every pattern. */
  readonly #anyTopic = new Map<string, Operations>();
  #version = 0;

  constructor(options: AclAuthorizerOptions) {
    this.#options = options;
    for (const { type, name } of options.superUsers)
      this.#superUsers.set(name, [...(this.#superUsers.get(name) ?? []), type]);
  }

  get version(): number {
    return this.#version;
  }

  get patterns(): AclPattern[] {
    return this.#index.patterns;
  }

  get bytes(): number {
    return this.#index.bytes;
  }

  get(pattern: AclPattern): PatternAcls | undefined {
    return this.#index.get(pattern);
  }

  has(acl: Acl): boolean {
    return this.#index.has(acl);
  }

  find(filter: AclFilter): Steps<PatternAcls[]> {
    return this.#index.find(filter);
  }

  patternsWithMatches(filters: readonly AclFilter[]): Steps<AclPattern[]> {
    return this.#index.patternsWithMatches(filters);
  }

  update({ isComplete, stored }: AclsRead): void {
    if (isComplete) this.#index = new AclIndex();
    for (const { pattern, entries, error } of stored)
      this.#index.set(pattern, error === undefined ? entries : "unreadable");
    if (!isComplete && stored.length === 0) return;
    this.#version++;
    this.#anyTopic.clear();
    this.#forgetDecisions();
  }

  isSuperUser({ type, name }: Principal): boolean {
    return this.#superUsers.get(name)?.includes(type) === true;
  }

  authorize(requester: Requester, operation: Operation, resource: Resource): boolean {
    return (this.#allowed(requester, resource) & operationBit(operation)) !== 0;
  }

  reportDenial(requester: Requester, api: string, action: Action): void {
    this.#options.denials.add(requester, api, action);
  }

  #allowed(requester: Requester, resource: Resource): Operations {
    const decisions = this.#decisionsOf(requester);
    if (resource === ANY_TOPIC) {
      decisions.anyTopic ??= this.#decideAnyTopic(requester);
      return decisions.anyTopic;
    }
    const byName = decisions[resource.type];
    const cached = byName.get(resource.name);
    if (cached !== undefined) return cached;
    const allowed = this.#decide(requester, resource);
    if (resource.name.length <= CACHED_NAME_LENGTH_MAX) byName.set(resource.name, allowed);
    if (++this.#decisionCount >= CACHED_DECISIONS_MAX) this.#forgetDecisions();
    return allowed;
  }

  #decideAnyTopic(requester: Requester): Operations {
    const principal = principalText(requester.principal);
    const key = `${requester.clientHost} ${principal}`;
    const known = this.#anyTopic.get(key);
    if (known !== undefined) return known;
    const allowed = this.#index
      .samples(principal, "Topic")
      .reduce((all, name) => all | this.#decide(requester, { type: "Topic", name }), 0);
    if (this.#anyTopic.size >= CACHED_REQUESTERS_MAX) this.#anyTopic.clear();
    if (principal.length <= CACHED_NAME_LENGTH_MAX) this.#anyTopic.set(key, allowed);
    return allowed;
  }

  #decide({ principal, clientHost }: Requester, { type, name }: Resource): Operations {
    const allowed = this.#index.allowed(principalText(principal), aclHost(clientHost), type, name);
    return allowed ?? (this.#options.allowsWithoutAcls ? EVERY_OPERATION : 0);
  }

  #decisionsOf({ principal, clientHost }: Requester): Decisions {
    let byHost = this.#decisions.get(principal);
    if (byHost === undefined) this.#decisions.set(principal, (byHost = new Map<string, Decisions>()));
    let decisions = byHost.get(clientHost);
    if (decisions === undefined) {
      decisions = {
        Topic: new Map(),
        Group: new Map(),
        Cluster: new Map(),
        TransactionalId: new Map(),
        anyTopic: undefined,
      };
      byHost.set(clientHost, decisions);
    }
    return decisions;
  }

  #forgetDecisions(): void {
    this.#decisions = new WeakMap();
    this.#decisionCount = 0;
  }
}
