"use strict";
const problem = require("./node-version.js").nodeVersionProblem(process.versions.node);
if (problem !== undefined) throw new Error(problem);

// Code that is run from a code cache belongs to the main context. In a sandbox such as jest's, its arrays and errors
// would not be the test's own, so there the sandbox loads it.
const isSandboxed = require("node:vm").runInThisContext("globalThis") !== globalThis;
exports.startCluster = require(isSandboxed ? "./CODE_FILE" : "./library.js").startCluster;
