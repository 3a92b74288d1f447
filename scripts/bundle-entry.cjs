"use strict";
// Runs a bundled program with its code cache. V8 rejects a cache from other flags, and then compiles as usual. It accepts
// one from another processor, system or patch release of Node.js, and may crash, so the name tells those apart.
const problem = require("./node-version.js").nodeVersionProblem(process.versions.node);
if (problem !== undefined) {
  console.error(problem);
  process.exit(1);
}

const { readFileSync, renameSync, writeFileSync } = require("node:fs");
const path = require("node:path");
const { Script } = require("node:vm");

/** The program's files require each other by names that end with a hash. */
const OWN_FILE = /^\.\/.*-[0-9a-f]{8}\.js$/;
const modules = new Map();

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
  // The bundler writes ASCII. Node's globals Buffer and process are getters, which cost a call at each use.
  const parameters = "exports, require, module, __filename, __dirname, Buffer, process";
  const source = `(function (${parameters}) {${readFileSync(code, "latin1")}\n})`;
  const script = new Script(source, { filename: code, cachedData: readCache(compiled) });
  if (process.env.ODRADEK_KEEP_COMPILED === "yes") keep(script, compiled);
  return script.runInThisContext();
}

function readCache(compiled) {
  try {
    return readFileSync(compiled);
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
