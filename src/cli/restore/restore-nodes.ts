import { spawn } from "node:child_process";
import { once } from "node:events";
import { statSync } from "node:fs";
import process from "node:process";
import { text } from "node:stream/consumers";
import { feed } from "../../run/deploy/remote/feed.ts";
import { must } from "../../lib/assert.ts";
import type { NodeFiles } from "../../run/node/installed/files.ts";
import { decodeStep, encodeStep } from "../../disaster-recovery/restore/disks/frames.ts";
import { directoriesOfStep, takeStep, type RestoreServer } from "../../disaster-recovery/restore/disks/node.ts";
import { restoreError, type RestoreNode, type StepResult } from "../../disaster-recovery/restore/disks/steps.ts";
import type { Server } from "../../disaster-recovery/recover/server.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { restoreKeepingOffsets, type KeepOffsetsArguments } from "./keep-offsets.ts";
import { asOwner, loadServer, ownerToBecome, UMASK } from "../recover/local-servers.ts";

/** The nodes of this machine in `restore --keep-offsets`. */

export async function restoreHere(
  path: string,
  files: readonly NodeFiles[],
  options: KeepOffsetsArguments,
  io: AdminIo,
): Promise<number> {
  process.umask(UMASK);
  return restoreKeepingOffsets(path, { nodes: await Promise.all(files.map((one) => localNode(one, io))) }, options, io);
}

/** `recover --restore-step`: takes the step on the standard input, and prints its result. */
export async function serveRestoreStep(server: Server, { host, out }: AdminIo): Promise<void> {
  const { step, body } = await decodeStep(process.stdin);
  const result = await asOwner(server, directoriesOfStep(server, step), () =>
    takeStep(host, withDevices(server), step, body),
  );
  out(JSON.stringify(result));
}

async function localNode(files: NodeFiles, io: AdminIo): Promise<RestoreNode> {
  const server = withDevices(await loadServer(io, files, undefined));
  return {
    machine: "this machine",
    take: (step, body) => {
      // Root must write as the data's owner, who may not be allowed to read the backup. That takes two processes.
      const { uid = 0 } = ownerToBecome(server, directoriesOfStep(server, step)) ?? {};
      return uid === 0 ? takeStep(io.host, server, step, body) : inChildProcess(files, encodeStep(step, body));
    },
  };
}

function withDevices(server: Server): RestoreServer {
  return { ...server, deviceOf: (path) => String(statSync(path, { throwIfNoEntry: false })?.dev) };
}

async function inChildProcess({ server, zookeeper }: NodeFiles, input: AsyncIterable<Buffer>): Promise<StepResult> {
  const child = spawn(process.execPath, [
    must(process.argv[1], "the program's path"),
    "recover",
    "--restore-step",
    ...(server === undefined ? [] : ["--server-config", server]),
    ...(zookeeper === undefined ? [] : ["--zookeeper-config", zookeeper]),
  ]);
  const ending = Promise.all([text(child.stdout), text(child.stderr), once(child, "close")]);
  const [[output, complaint]] = await Promise.all([ending, feed(child.stdin, input)]);
  if (child.exitCode === 0) return JSON.parse(output) as StepResult;
  throw restoreError(`the process that writes the files failed: ${complaint.trim() || child.signalCode}`);
}
