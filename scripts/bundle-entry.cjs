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

const code = path.join(__dirname, "CODE_FILE");
const compiled = `${code}.${process.platform}-${process.arch}.${process.version}.compiled`;

function readCache() {
  try {
    return readFileSync(compiled);
  } catch {
    return undefined;
  }
}

// The bundler writes ASCII. Node's globals Buffer and process are getters, which cost a call at each use.
const program = `(function (exports, require, module, __filename, __dirname) {${readFileSync(code, "latin1")}\n})`;
const source = `((Buffer, process) => ${program})(Buffer, process)`;
const script = new Script(source, { filename: code, cachedData: readCache() });
if (process.env.ODRADEK_KEEP_COMPILED === "yes") {
  process.once("exit", () => {
    const { threadId } = require("node:worker_threads");
    writeFileSync(`${compiled}.${process.pid}.${threadId}`, script.createCachedData());
    renameSync(`${compiled}.${process.pid}.${threadId}`, compiled);
  });
}
script.runInThisContext().call(exports, exports, require, module, __filename, __dirname);
