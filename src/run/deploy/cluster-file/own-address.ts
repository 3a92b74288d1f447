/** Stands for each host's own address, so that one line suits all hosts, and also one that is added or replaced. */
export const OWN_ADDRESS = "{address}";

/** Whether the setting may have that placeholder. */
export function namesOwnHost(key: string): boolean {
  return /(?:listeners|host\.name|metrics\.host|Address|httpHost)$/.test(key);
}
