import process from "node:process";
import { prepare } from "../container/prepare.ts";
import { fail } from "../server/process.ts";

/** For container/bin/start-server: prints the servers' user and the files that were read for them. */
const [server, path] = process.argv.slice(2);
prepare(path === undefined ? undefined : { server: server === "broker" ? "broker" : "member", path }).then(
  ({ user, files }) => console.log(`${user} ${JSON.stringify([...files])}`),
  fail,
);
