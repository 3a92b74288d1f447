/**
 * A read-only broker config with the racks of brokers that are down. Kafka forgets a rack with the broker's registration,
 * so a cluster that has lost one of two racks looks like a cluster in one.
 */
export const ABSENT_RACKS_CONFIG = "odradek.absent.racks";

export interface BrokerRack {
  readonly id: number;
  readonly rack: string;
}

/** Older versions of DescribeConfigs cannot return a longer value. */
const LENGTH_MAX = 32_767;

/** As in `3=south&4=south`. */
export function formatAbsentRacks(brokers: readonly BrokerRack[]): string | undefined {
  const text = new URLSearchParams(Object.fromEntries(brokers.map(({ id, rack }) => [id, rack]))).toString();
  return text === "" || text.length > LENGTH_MAX ? undefined : text;
}

export function parseAbsentRacks(text: string | null | undefined): BrokerRack[] {
  return Array.from(new URLSearchParams(text ?? ""), ([id, rack]) => ({ id: Number(id), rack }));
}
