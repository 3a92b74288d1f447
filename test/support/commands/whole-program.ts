import { addCommands } from "../../../src/cli/odradek/commands.ts";
import { emptyProgram } from "../../../src/cli/odradek/program.ts";
import { io } from "../../../src/cli/odradek/running.ts";

/** odradek with all its commands, as for `--help`. */
export const program = emptyProgram(io);
await addCommands(program);
