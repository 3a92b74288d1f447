// In the library's bundle, these exports replace the globals of the same names, which a user's test may fake.
import { performance } from "node:perf_hooks";
import timers from "node:timers";
import { runInThisContext } from "node:vm";

// Node's own modules keep the timers that they find when they load, and the library would load this one on first use.
process.getBuiltinModule("node:tls");

// Jest fakes only the globals of its sandbox.
const main = runInThisContext("globalThis");

/** Vitest's and Sinon's fakes may be installed before the library loads. Their clock holds what they replaced. */
function real(owner, name) {
  return owner[name].clock?.[`_${name}`] ?? owner[name];
}

export const setTimeout = real(timers, "setTimeout");
export const clearTimeout = real(timers, "clearTimeout");
export const setInterval = real(timers, "setInterval");
export const clearInterval = real(timers, "clearInterval");
export const setImmediate = real(timers, "setImmediate");
export const clearImmediate = real(timers, "clearImmediate");
export const queueMicrotask = real(main, "queueMicrotask");
const nextTick = real(main.process, "nextTick");
const { now } = real(main, "Date");
export { performance, nextTick as "process.nextTick", now as "Date.now" };
