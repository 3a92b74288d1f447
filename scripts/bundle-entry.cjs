"use strict";
// Runs a bundled program with its code cache. V8 rejects a cache from other flags, and then compiles as usual. It accepts
// one from another processor, system or patch release of Node.js, and may crash, so the name tells those apart.
const problem = require("./node-version.js").nodeVersionProblem(process.versions.node);
if (problem !== undefined) {
  console.error(problem);
  process.exit(1);
}

const { closeSync, fstatSync, openSync, readSync, renameSync, writeFileSync } = require("node:fs");
const path = require("node:path");
const { Script } = require("node:vm");

/** The program's files require each other by names that end with a hash. */
const OWN_FILE = /^\.\/.*-[0-9a-f]{8}\.js$/;
/** Node's globals Buffer and process are getters, which cost a call at each use. */
const HEAD = "(function (exports, require, module, __filename, __dirname, Buffer, process) {";
const modules = new Map();
/** All files are read into one buffer, because fresh memory is a large part of the time to load them. */
let reused;

function load(id) {
  if (!OWN_FILE.test(id)) return require(id);
  if (!modules.has(id)) {
    const code = path.join(__dirname, id);
    const loaded = { exports: {} };
    modules.set(id, loaded);
    compile(code).call(loaded.exports, loaded.exports, load, loaded, code, __dirname, Buffer, process);
  }
  return modules.get(id).exports;
}

function compile(code) {
  const compiled = `${code}.${process.platform}-${process.arch}.${process.version}.compiled`;
  // The bundler writes ASCII.
  const source = read(code, HEAD, "\n})").toString("latin1");
  const script = new Script(source, { filename: code, cachedData: readCache(compiled) });
  if (process.env.ODRADEK_KEEP_COMPILED === "yes") keep(script, compiled);
  return script.runInThisContext();
}

/** The bytes are valid until the next call. */
function read(file, before, after) {
  const fd = openSync(file, "r");
  try {
    const end = before.length + fstatSync(fd).size;
    let bytes = reused?.deref();
    if (bytes === undefined || bytes.length < end + after.length)
      reused = new WeakRef((bytes = Buffer.allocUnsafeSlow(2 * (end + after.length))));
    let at = bytes.write(before);
    for (let count; (count = readSync(fd, bytes, at, end - at)) > 0;) at += count;
    return bytes.subarray(0, at + bytes.write(after, at));
  } finally {
    closeSync(fd);
  }
}

function readCache(compiled) {
  try {
    return read(compiled, "", "");
  } catch {
    return undefined;
  }
}

function keep(script, compiled) {
  process.setMaxListeners(0).once("exit", () => {
    const { threadId } = require("node:worker_threads");
    writeFileSync(`${compiled}.${process.pid}.${threadId}`, script.createCachedData());
    renameSync(`${compiled}.${process.pid}.${threadId}`, compiled);
  });
}

module.exports = load("./CODE_FILE");
