// In the library's bundle, these exports replace the globals that a user's test may fake.
import { performance } from "node:perf_hooks";
import timers from "node:timers";
import { runInNewContext, runInThisContext } from "node:vm";

// Node's own modules keep the timers that they find when they load, and the library would load this one on first use.
void require("node:tls");

// Jest fakes only the globals of its sandbox.
const main = runInThisContext("globalThis");

/** Vitest's and Sinon's fakes may be installed before the library loads. Their clock holds what they replaced. */
function real(owner, name) {
  return owner[name].clock?.[`_${name}`] ?? owner[name];
}

/** node:test's fakes hide what they replaced. If the library loads under them, it looks again until they are gone. */
function timer(name) {
  let found = real(timers, name);
  const current = () => (found.name.startsWith("bound #") ? (found = real(timers, name)) : found);
  // startCluster() recognizes a fake by its name.
  return Object.defineProperty((...args) => current()(...args), "name", { get: () => current().name });
}

export const setTimeout = timer("setTimeout");
export const clearTimeout = timer("clearTimeout");
export const setInterval = timer("setInterval");
export const clearInterval = timer("clearInterval");
export const setImmediate = timer("setImmediate");
export const clearImmediate = timer("clearImmediate");
export const queueMicrotask = real(main, "queueMicrotask");
export const nextTick = real(main.process, "nextTick");
export const now = runInNewContext("Date.now");
export { performance };
