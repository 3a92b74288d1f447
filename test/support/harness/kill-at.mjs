// For `node --import`. Kills the process just before it prints a text, or renames a file to a path, that matches $KILL_AT.
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

const pattern = new RegExp(process.env.KILL_AT);

for (const [owner, name, argument] of [
  [fs, "rename", 1],
  [fs, "renameSync", 1],
  [fs.promises, "rename", 1],
  [process.stderr, "write", 0],
]) {
  const original = owner[name].bind(owner);
  owner[name] = (...args) => {
    if (pattern.test(String(args[argument]))) process.kill(process.pid, "SIGKILL");
    return original(...args);
  };
}
syncBuiltinESMExports();
