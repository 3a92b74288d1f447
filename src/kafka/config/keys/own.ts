import { weakCertificateKeys } from "../../../host/tls/keys.ts";
import { boolean, int, string } from "../../../lib/config/key.ts";

/** Odradek's own configs. Apache's broker does not know them and starts anyway. */
export const ownKeys = {
  "odradek.fast.failover.enable": boolean(true, {
    doc: "Whether this broker and the others that enable it detect the death of each other's processes, and elect new leaders without waiting for zookeeper.session.timeout.ms",
  }),
  "odradek.metrics.port": int(null, {
    min: 1,
    max: 65_535,
    doc: "Port that serves /metrics (Prometheus format) and /ready; disabled if unset",
  }),
  "odradek.metrics.host": string(null, {
    doc: "Host name or address to bind odradek.metrics.port to; all interfaces if unset",
  }),
  "odradek.replication.auto": boolean(false, {
    doc: "Whether unset replication factors and minimum ISR sizes follow the number of servers in zookeeper.connect, up to 3 and 2",
  }),
  ...weakCertificateKeys,
};
