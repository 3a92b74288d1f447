import { createHook } from "node:async_hooks";
import crypto from "node:crypto";
import { syncBuiltinESMExports } from "node:module";
import timers from "node:timers";
import timersPromises from "node:timers/promises";

/** [object, property, what to use instead] */
const wires: readonly (readonly [object: object, property: string, instead: string])[] = [
  [performance, "now", "host.clock.monotonicMs"],
  [process, "hrtime", "host.clock.monotonicMs"],
  [Math, "random", "host.random.below"],
  [crypto, "randomBytes", "host.random.bytes"],
  [crypto, "randomFillSync", "host.random.bytes"],
  [crypto, "randomInt", "host.random.below"],
  [crypto, "randomUUID", "host.random.bytes"],
  // node:crypto's own getRandomValues reads it from here.
  [globalThis.crypto, "getRandomValues", "host.random.bytes"],
  [globalThis.crypto, "randomUUID", "host.random.bytes"],
  ...[globalThis, timers].flatMap((holder) => [
    [holder, "setTimeout", "host.timers.after"] as const,
    [holder, "setInterval", "host.timers.after"] as const,
    [holder, "setImmediate", "host.timers.soon"] as const,
  ]),
  [timersPromises, "setTimeout", "host.timers.after"],
  [timersPromises, "setInterval", "host.timers.after"],
  [timersPromises, "setImmediate", "host.timers.soon"],
];

/**
 * Runs `body` with real clocks, timers and randomness replaced by stubs that throw and name the host API to use.
 * Restores them afterwards. References captured earlier, such as `const now = Date.now`, are not detected.
 */
export async function withTripwires<T>(body: () => Promise<T>): Promise<T> {
  const restorers: (() => void)[] = [];
  try {
    for (const [holder, property, instead] of wires)
      restorers.unshift(replace(holder, property, trap(property, instead)));
    restorers.unshift(replace(globalThis, "Date", guardedDate(Date)));
    syncBuiltinESMExports();
    return await body();
  } finally {
    for (const restore of restorers) restore();
    syncBuiltinESMExports();
  }
}

/**
 * Allowed async resources: those the simulation itself uses; ticks, which Node queues for each new listener in a forked
 * process; and gzip's handle, which is used synchronously.
 */
const ownResources: ReadonlySet<string> = new Set(["PROMISE", "Immediate", "Microtask", "TickObject", "ZLIB"]);

/**
 * Rejects if any real async resource (a timer, a socket, a file request) was created while `body` ran. Use it only in a
 * dedicated process: async hooks permanently slow down promises.
 */
export async function withoutRealWork<T>(body: () => Promise<T>): Promise<T> {
  let tripped: Error | undefined;
  const hook = createHook({
    init: (_id, type) => {
      if (!ownResources.has(type)) tripped ??= new Error(`a real ${type} in a simulated world: use the host`);
    },
  }).enable();
  const result = await body().finally(() => hook.disable());
  if (tripped !== undefined) throw tripped;
  return result;
}

function trap(name: string, instead: string): () => never {
  const throws = (): never => {
    throw new Error(`${name} in a simulated world: use ${instead}`);
  };
  return Object.assign(throws, { bigint: throws });
}

/** A Date constructor that accepts explicit times but throws when asked for the current time. */
function guardedDate(real: DateConstructor): DateConstructor {
  const now = trap("the current Date", "host.clock.wallMs");
  return new Proxy(real, {
    construct: (target, parameters, newTarget) =>
      parameters.length === 0 ? now() : (Reflect.construct(target, parameters, newTarget) as Date),
    apply: now,
    get: (target, property) => (property === "now" ? now : (Reflect.get(target, property) as unknown)),
  });
}

function replace(holder: object, property: string, value: unknown): () => void {
  const before = Object.getOwnPropertyDescriptor(holder, property);
  Object.defineProperty(holder, property, { value, configurable: true, enumerable: true, writable: true });
  return () => {
    if (before === undefined) Reflect.deleteProperty(holder, property);
    else Object.defineProperty(holder, property, before);
  };
}
