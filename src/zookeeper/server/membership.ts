import type { Host } from "../../host/host.ts";
import { must } from "../../lib/assert.ts";
import { errorCode, toError } from "../../lib/error.ts";
import { Slots } from "../../lib/async/slots.ts";
import { DynamicFiles } from "../config/dynamic-files.ts";
import { formatEnsemble, parseEnsemble, type Ensemble, type Member } from "../config/ensemble.ts";
import type { MemberConfig } from "../config/member-config.ts";
import type { ConfigEffect, Configs } from "../quorum/zab/reconfig.ts";
import { CONFIG_PATH } from "../tree/paths.ts";
import type { DataTree } from "../tree/tree.ts";

const NOT_WRITABLE: ReadonlySet<string | undefined> = new Set(["EACCES", "EPERM", "EROFS"]);

/**
 * The ensemble as this member knows it: the committed config, and a proposed one that may have been committed
 * elsewhere. Changes are visible at once, and reach the disk in order. Source: QuorumPeer.
 */
export class Membership implements Configs {
  /** Called after each change, before it is on disk. */
  onChange: () => void = () => undefined;
  readonly #host: Host;
  /** Undefined if reconfig is disabled. */
  readonly #files: DynamicFiles | undefined;
  readonly #writes = new Slots(1);
  #current: Ensemble;
  #next: Ensemble | undefined;
  #self: Member;

  private constructor(host: Host, config: MemberConfig, files: DynamicFiles | undefined) {
    this.#host = host;
    this.#files = files;
    this.#current = config.ensemble;
    this.#next = config.nextEnsemble;
    this.#self = must(config.self, "server.N entry for this member");
  }

  /**
   * If the config file's directory is not writable, reconfig is disabled. Rejects with ZK_CONFIG_WRITE if one is
   * pending, which would make that unsafe, and after any other disk error.
   */
  static async open(host: Host, config: MemberConfig): Promise<Membership> {
    if (!config.reconfigEnabled) return new Membership(host, config, undefined);
    const files = new DynamicFiles(host.disk, config.configFile);
    try {
      await files.backUp();
      return new Membership(host, config, files);
    } catch (error) {
      if (!NOT_WRITABLE.has(errorCode(toError(error).cause)) || config.nextEnsemble !== undefined) throw error;
      host.log.error("Reconfig is disabled on this member", { reason: toError(error).message });
      return new Membership(host, config, undefined);
    }
  }

  get isDynamic(): boolean {
    return this.#files !== undefined;
  }

  get current(): Ensemble {
    return this.#current;
  }

  get next(): Ensemble | undefined {
    return this.#next;
  }

  /** A member that is not in the config keeps its last addresses, and follows the leader without a vote. */
  get self(): Member {
    return this.#self;
  }

  /** The members of both configs. One that is in both comes first as in the committed config. */
  get members(): readonly Member[] {
    return [...this.#current.members, ...(this.#next?.members ?? [])];
  }

  change(effect: ConfigEffect): Promise<void> {
    return effect.kind === "proposeConfig" ? this.#propose(effect.ensemble) : this.#activate(effect.ensemble);
  }

  /** Resolves once all changes so far are on disk. */
  settled(): Promise<void> {
    return this.#writes.run(() => Promise.resolve());
  }

  /** A snapshot from a leader may contain a reconfig that this member crashed before hearing of. It counts as proposed. */
  async recoverFrom(tree: DataTree): Promise<void> {
    const node = tree.find(CONFIG_PATH);
    // Version 0 is a config that an operator wrote, which overrides the data.
    if (!this.isDynamic || this.#current.version === 0 || node === undefined) return;
    const stored = parseEnsemble(tree.dataOf(node)?.toString() ?? "");
    if (stored?.version === tree.statOf(node).mzxid && stored.version > (this.#next ?? this.#current).version)
      await this.#propose(stored);
  }

  #propose(next: Ensemble | undefined): Promise<void> {
    if (next?.version === this.#next?.version) return this.settled();
    this.#next = next;
    return this.#store((files) => files.writeNext(next));
  }

  #activate(ensemble: Ensemble): Promise<void> {
    if (ensemble.version <= this.#current.version) return this.settled();
    const before = this.#self;
    const own = ensemble.members.find(({ id }) => id === before.id) ?? { ...before, role: "participant" };
    const self: Member = { ...own, clientAddress: own.clientAddress ?? before.clientAddress };
    const settlesNext = this.#next !== undefined && this.#next.version <= ensemble.version;
    this.#self = self;
    this.#current = ensemble;
    if (settlesNext) this.#next = undefined;
    const { log } = this.#host;
    log.info("Activated a new ensemble config", { config: formatEnsemble(ensemble).split("\n") });
    if (!ensemble.members.some(({ id }) => id === self.id))
      log.warn("This member is not in the ensemble's config: it serves clients but does not vote. Add it or stop it");
    return this.#store(async (files) => {
      await files.writeCommitted(ensemble, self);
      if (settlesNext) await files.writeNext(undefined);
    });
  }

  #store(write: (files: DynamicFiles) => Promise<void>): Promise<void> {
    const files = must(this.#files, "dynamic config files");
    const written = this.#writes.run(() => write(files));
    this.onChange();
    return written;
  }
}
