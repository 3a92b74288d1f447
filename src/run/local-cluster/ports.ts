import { isIPv4, isIPv6 } from "node:net";
import { isWildcardAddress } from "../../host/net.ts";
import { isServed } from "../../host/real/sockets/connect.ts";
import { realNetwork } from "../../host/real/net.ts";
import { errorCode, OperationalError, toError } from "../../lib/error.ts";
import { hideSecrets } from "../../lib/text/secrets.ts";
import type { Listen } from "./layout.ts";
import { listedProcess, openFiles, processEntries, procText } from "./processes.ts";

export interface TakenPort extends Listen {
  /** Undefined if the system does not show it to this user. */
  readonly holder: PortHolder | undefined;
}

export interface PortHolder {
  readonly pid: number;
  /** Its command line, shortened. */
  readonly command: string;
}

/** The address at which a listen failed, of the several that a name may have. */
interface Taken {
  readonly listen: Listen;
  readonly address: string;
}

/**
 * Tries to listen on each port, and returns those in use, in the order of `listens`. Throws ERR_LISTEN if a port cannot
 * be opened for another reason: it is privileged, or the address is not this machine's.
 */
export async function takenPorts(listens: readonly Listen[]): Promise<TakenPort[]> {
  const tried = await Promise.all(listens.map(tryListen));
  const taken = tried.filter((each) => each !== undefined);
  if (taken.length === 0) return [];
  const sockets = await readSockets();
  const inodes = taken.map((each) => inodesAt(sockets, each));
  const owners = await ownersOf(new Set(inodes.flat()));
  return taken.map(({ listen }, index) => ({
    ...listen,
    holder: inodes[index]?.map((inode) => owners.get(inode)).find((owner) => owner !== undefined),
  }));
}

/** It does not bind the port, which could fail a cluster that is just starting. */
export async function hasListener(port: number): Promise<boolean> {
  if (process.platform !== "linux") return isServed("localhost", port);
  return (await readSockets()).some((socket) => socket.listening && socket.port === port);
}

export function describeTaken(taken: TakenPort): string {
  const holder =
    taken.holder === undefined ? "another process" : `process ${taken.holder.pid} (${taken.holder.command})`;
  return `port ${taken.port} is taken by ${holder}: free it, or choose another with ${taken.flag}`;
}

async function tryListen(listen: Listen): Promise<Taken | undefined> {
  const { flag, host, port } = listen;
  try {
    const listener = await realNetwork.listen({ host, port }, (connection) => connection.destroy());
    await listener.close();
    return (await isServed(host, port)) ? { listen, address: host } : undefined;
  } catch (thrown) {
    const error = toError(thrown);
    const code = errorCode(error);
    if (code === "EADDRINUSE")
      return { listen, address: "address" in error && typeof error.address === "string" ? error.address : host };
    const remedy =
      code === "EACCES" ? `permission denied, so choose another port with ${flag}` : `choose another host with --host`;
    throw new OperationalError("ERR_LISTEN", `port ${port} of ${host} cannot be opened (${error.message}): ${remedy}`, {
      cause: error,
    });
  }
}

/** A TCP socket of this machine, as Linux lists it. */
export interface TcpSocket {
  readonly address: string;
  readonly port: number;
  readonly listening: boolean;
  readonly inode: number;
}

async function readSockets(): Promise<TcpSocket[]> {
  if (process.platform !== "linux") return [];
  const texts = await Promise.all(["net/tcp", "net/tcp6"].map(procText));
  return texts.flatMap(parseSockets);
}

const LISTEN_STATE = "0A";

/** Parses /proc/net/tcp or tcp6, whose addresses are hexadecimal 32-bit words in host byte order. Source: proc(5). */
export function parseSockets(text: string): TcpSocket[] {
  return text.split("\n").flatMap((line): TcpSocket[] => {
    const [, local = "", , state, , , , , , inode] = line.trim().split(/\s+/);
    const match = /^([0-9A-F]{8}|[0-9A-F]{32}):([0-9A-F]{4})$/.exec(local);
    if (match?.[1] === undefined || match[2] === undefined) return [];
    return [
      {
        address: readAddress(match[1]),
        port: Number.parseInt(match[2], 16),
        listening: state === LISTEN_STATE,
        inode: Number(inode),
      },
    ];
  });
}

function readAddress(hex: string): string {
  const bytes = Buffer.from(hex, "hex");
  if (littleEndian) bytes.swap32();
  if (bytes.length === 4) return bytes.join(".");
  const mapped = bytes.subarray(0, 12).equals(mappedPrefix);
  return mapped ? bytes.subarray(12).join(".") : plainIpv6(bytes.toString("hex").replace(/(.{4})(?!$)/g, "$1:"));
}

const littleEndian = new Uint8Array(Uint32Array.of(1).buffer)[0] === 1;
const mappedPrefix = Buffer.from("00000000000000000000ffff", "hex");

/** The canonical form, so that two spellings of an address compare equal. */
function plainIpv6(address: string): string {
  return new URL(`http://[${address}]`).hostname.slice(1, -1);
}

/** The conflicting sockets, listeners first: an outgoing connection can hold the port too. */
function inodesAt(sockets: readonly TcpSocket[], { listen, address }: Taken): number[] {
  const own = isIPv4(address) || !isIPv6(address) ? address : plainIpv6(address);
  const inWay = sockets.filter(
    (socket) =>
      socket.port === listen.port &&
      socket.inode !== 0 &&
      (socket.address === own || isWildcardAddress(socket.address) || isWildcardAddress(own)),
  );
  return inWay.toSorted((a, b) => Number(b.listening) - Number(a.listening)).map((socket) => socket.inode);
}

/** By socket inode. Other users' processes are not visible. */
async function ownersOf(inodes: ReadonlySet<number>): Promise<ReadonlyMap<number, PortHolder>> {
  const owners = new Map<number, PortHolder>();
  if (inodes.size === 0) return owners;
  for (const entry of await processEntries()) {
    for (const { target } of await openFiles(entry)) {
      const inode = Number(/^socket:\[([0-9]+)\]$/.exec(target)?.[1]);
      if (!inodes.has(inode) || owners.has(inode)) continue;
      const pid = (await listedProcess(entry))?.pid;
      if (pid !== undefined) owners.set(inode, { pid, command: await commandOf(entry) });
    }
  }
  return owners;
}

/** The command line of an Apache broker has thousands of characters. */
const COMMAND_LENGTH_MAX = 80;

async function commandOf(entry: string): Promise<string> {
  const text = await procText(`${entry}/cmdline`);
  const name = text === "" ? await procText(`${entry}/comm`) : text;
  // NUL separates the arguments.
  const line = hideSecrets(name.replace(/[\p{Cc}\s]+/gu, " ").trim());
  if (line === "") return "unknown command";
  return line.length <= COMMAND_LENGTH_MAX ? line : `${line.slice(0, COMMAND_LENGTH_MAX - 1)}…`;
}
