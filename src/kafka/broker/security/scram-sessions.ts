import type { UserWatch } from "../../network/sasl-session.ts";
import { scramMechanisms, type ScramMechanism } from "../../security/sasl/mechanism.ts";
import { sanitizeName } from "../../znodes/names.ts";
import type { EntityConfigs } from "../settings/entity-configs.ts";

/** Tells a broker's SCRAM sessions when their credential is deleted. One that is only replaced ends no session. */
export class ScramSessions {
  /** Called with the sanitised name of each user that logs in. */
  onLogin: ((name: string) => void) | undefined;
  /** By `keyOf`. */
  readonly #watches = new Map<string, Set<UserWatch>>();

  constructor(users: EntityConfigs) {
    users.watch((name, config) => {
      for (const mechanism of scramMechanisms.filter((one) => !config.has(one)))
        for (const watch of this.#watches.get(keyOf(mechanism, name)) ?? []) watch.onDeleted();
    });
  }

  /** Returns a function that ends the watch. */
  watch(mechanism: ScramMechanism, user: string, watch: UserWatch): () => void {
    const name = sanitizeName(user);
    const key = keyOf(mechanism, name);
    const watches = this.#watches.getOrInsertComputed(key, () => new Set()).add(watch);
    this.onLogin?.(name);
    return () => {
      if (watches.delete(watch) && watches.size === 0) this.#watches.delete(key);
    };
  }

  of(user: string): UserWatch[] {
    const name = sanitizeName(user);
    return scramMechanisms.flatMap((mechanism) => [...(this.#watches.get(keyOf(mechanism, name)) ?? [])]);
  }
}

function keyOf(mechanism: ScramMechanism, name: string): string {
  return `${mechanism} ${name}`;
}
