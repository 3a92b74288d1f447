/** Clients and monitoring tools parse this as `3.5.9`. The suffix is ours, in Apache's format. */
export const SERVER_VERSION = "3.5.9-odradek-0.1.0, built on 11/22/2026 00:00 GMT";
