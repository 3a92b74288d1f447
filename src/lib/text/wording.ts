export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

export function sizeText(bytes: number): string {
  if (bytes < 1024) return `${bytes} B`;
  if (bytes < 1024 ** 2) return `${Math.floor(bytes / 1024)} KiB`;
  return bytes < 1024 ** 3 ? `${Math.floor(bytes / 1024 ** 2)} MiB` : `${(bytes / 1024 ** 3).toFixed(1)} GiB`;
}

const TIME_UNITS = [
  ["day", 86_400_000],
  ["hour", 3_600_000],
  ["minute", 60_000],
  ["second", 1000],
] as const;

export function durationText(ms: number): string {
  const [unit, unitMs] = TIME_UNITS.find(([, length]) => ms >= length) ?? ["millisecond", 1];
  return counted(Number((ms / unitMs).toFixed(1)), unit);
}

const NAMES_SHOWN_MAX = 5;

export function someOf(names: readonly (string | number)[]): string {
  const more = names.length - NAMES_SHOWN_MAX;
  return names.slice(0, NAMES_SHOWN_MAX).join(", ") + (more > 0 ? ` and ${more} more` : "");
}

export function lineIf(applies: boolean, line: string): string[] {
  return applies ? [line] : [];
}

export function timeText(epochMs: number): string {
  return new Date(epochMs).toISOString();
}
