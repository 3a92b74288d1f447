import { problem, warning, type Finding } from "../finding.ts";
import { servicesOf, type Facts, type KerberosFacts } from "./facts.ts";

export function usesKerberos(facts: Facts): boolean {
  return servicesOf(facts).some(({ kerberos }) => kerberos !== undefined);
}

export function checkKerberos(facts: Facts): Finding[] {
  return servicesOf(facts).flatMap(({ kerberos = [] }) => kerberos.flatMap(findingsOf));
}

function findingsOf({ where, failure, unchecked }: KerberosFacts): Finding[] {
  if (failure !== undefined)
    return [problem("kerberos-login", `Kerberos fails for ${where}: ${failure}.`, "See docs/operate/kerberos.md.")];
  if (unchecked === undefined) return [];
  return [
    warning(
      "kerberos-unchecked",
      `Kerberos could not be checked for ${where}: ${unchecked}.`,
      "Run doctor as the server's user, and with the server's KAFKA_OPTS.",
    ),
  ];
}
