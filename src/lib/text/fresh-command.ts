import { shellWord } from "./shell-word.ts";

/** Where a server's directory has the odradek command. A node of a local cluster has none. */
export function programIn(nodeDirectory: string): string {
  return `${nodeDirectory}/bin/odradek`;
}

/** It names a server's own program, which need not be on the PATH. */
export function freshCommand(nodeDirectory: string, hasProgram: boolean): string {
  return `${hasProgram ? shellWord(programIn(nodeDirectory)) : "odradek"} fresh ${shellWord(nodeDirectory)} --yes`;
}
