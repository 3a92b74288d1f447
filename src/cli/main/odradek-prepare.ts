import process from "node:process";
import { prepare } from "../container/prepare.ts";
import { fail } from "../server/process.ts";

/** For container/bin/start-server: prints the servers' user and the files that were read for them. */
prepare(process.argv[2]).then(({ user, files }) => console.log(`${user} ${JSON.stringify([...files])}`), fail);
