import { hideAssignedSecrets } from "../../../lib/text/secrets.ts";
import type { Service } from "../cluster-file/spec.ts";
import { bash } from "../remote/script.ts";
import type { Ssh } from "../remote/ssh.ts";

const LINES_READ = 400;
const LINES_SHOWN = 12;
const LINE_CHARS_MAX = 400;

/** The server's own time, for `journalSince`. */
export async function serverTime(ssh: Ssh): Promise<string> {
  // The date of uutils ignores a width, as in %6N.
  return /^@\d+\.\d{6}/m.exec(await ssh.run(bash`date +@%s.%N`))?.[0] ?? "today";
}

/** The lines that best explain why services have not come up. */
export async function journalSince(ssh: Ssh, services: readonly Service[], since: string): Promise<string[]> {
  const units = services.flatMap((service) => ["-u", `${service}.service`]);
  const output = await ssh.run(
    bash`journalctl -q --no-pager -o json --all ${units} --since ${since} | tail -n ${LINES_READ}`,
  );
  return tellingLines(output.split("\n").flatMap(entryOf));
}

export interface JournalEntry {
  readonly source: string;
  readonly priority: number;
  readonly message: string;
}

function entryOf(line: string): JournalEntry[] {
  try {
    const {
      SYSLOG_IDENTIFIER: source,
      PRIORITY: priority,
      MESSAGE: message,
    } = JSON.parse(line) as Record<string, unknown>;
    return typeof message === "string" ? [{ source: String(source), priority: Number(priority), message }] : [];
  } catch {
    return [];
  }
}

const WARNING_PRIORITY = 4;

/** Warnings and errors, each once however often the service was restarted. Apache's have their level only in the text. */
export function tellingLines(entries: readonly JournalEntry[]): string[] {
  const isTelling = ({ priority, message }: JournalEntry): boolean =>
    priority <= WARNING_PRIORITY ||
    /\b(ERROR|FATAL)\b|^(Caused by: )?[\w.$]+(Exception|Error)\b|^Error\b/.test(message);
  const own = entries.filter(({ source }) => source !== "systemd");
  const chosen = own.some(isTelling) ? entries.filter(isTelling) : entries;
  const texts = chosen.map(({ source, message }) =>
    `${source}: ${hideAssignedSecrets(message.replace(/^\[[\d :,-]+\] /, ""))}`.slice(0, LINE_CHARS_MAX),
  );
  return [...new Set(texts)].slice(-LINES_SHOWN);
}
