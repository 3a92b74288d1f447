import type { MemberConfig } from "../config/member-config.ts";

/** The config keys used by the client-facing server and its four-letter words. */
export type ServerConfig = Pick<
  MemberConfig,
  | "4lwCommandsWhitelist"
  | "DigestAuthenticationProviderSuperDigest"
  | "X509AuthenticationProviderSuperUser"
  | "allowSaslFailedClients"
  | "authSchemes"
  | "clientAddress"
  | "clientPortUnification"
  | "dataDir"
  | "dataLogDir"
  | "electionAlg"
  | "ensemble"
  | "initLimit"
  | "juteMaxbuffer"
  | "letAnySaslUserDoX"
  | "maxClientCnxns"
  | "maxSessionTimeout"
  | "minSessionTimeout"
  | "myId"
  | "nioSessionlessCnxnTimeout"
  | "odradekListenOnLoopback"
  | "readonlymodeEnabled"
  | "secureClientAddress"
  | "self"
  | "sessionRequireClientSASLAuth"
  | "skipACL"
  | "superUser"
  | "syncLimit"
  | "tickTime"
>;
