/** The client ids of a broker's own connections. Any client can choose one, so they count only with ClusterAction. */

const PEER_PURPOSES = [
  "dead-letters",
  "dead-letter-topics",
  "group-lag",
  "group-protocols",
  "share-lag",
  "share-state",
  "txn-inquirer",
  "txn-marker-sender",
  "txn-verifier",
] as const;
export type PeerPurpose = (typeof PEER_PURPOSES)[number];

const PEER_CLIENT_ID = new RegExp(String.raw`^broker-\d+-(?:${PEER_PURPOSES.join("|")})$`);

export function peerClientId(brokerId: number, purpose: PeerPurpose): string {
  return `broker-${brokerId}-${purpose}`;
}

export function isPeerClientId(clientId: string): boolean {
  return PEER_CLIENT_ID.test(clientId);
}

export function isGroupLagClientId(clientId: string | null): boolean {
  return clientId !== null && isPeerClientId(clientId) && clientId.endsWith("-group-lag");
}

/** A control link has just the broker's id, as that of Kafka's controller does. */
export function isControlClientId(clientId: string): boolean {
  return /^\d+$/.test(clientId);
}
