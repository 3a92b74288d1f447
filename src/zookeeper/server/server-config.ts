import type { MemberConfig } from "../config/member-config.ts";

/** The config keys used by the client-facing server and its four-letter words. */
export type ServerConfig = Pick<
  MemberConfig,
  | "4lwCommandsWhitelist"
  | "DigestAuthenticationProviderSuperDigest"
  | "clientAddress"
  | "dataDir"
  | "dataLogDir"
  | "electionAlg"
  | "ensemble"
  | "initLimit"
  | "juteMaxbuffer"
  | "maxClientCnxns"
  | "maxSessionTimeout"
  | "minSessionTimeout"
  | "myId"
  | "nioSessionlessCnxnTimeout"
  | "readonlymodeEnabled"
  | "self"
  | "skipACL"
  | "syncLimit"
  | "tickTime"
>;
