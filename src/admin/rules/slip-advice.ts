import type { Slip, SlipKind } from "./slips.ts";

/** What to do about a slip, in English. The console's pages use this file too. */
export const SLIP_ADVICE: Readonly<Record<SlipKind, (slip: Slip) => string>> = {
  spelling: ({ meant }) => `write ${meant}`,
  invisible: ({ meant }) => `it has a character that is invisible or only looks like ASCII, so write ${meant}`,
  subject: ({ meant }) => `brokers spell a certificate's subject in their own way, so write ${meant}`,
  attribute: () =>
    "brokers spell an attribute such as serialNumber as a number and bytes, " +
    'so copy the principal from a line "Denied an operation" in their logs',
  subjectPart: ({ meant }) =>
    meant === ""
      ? "it is only a part of a certificate's subject, so write the whole subject"
      : `YAML splits a list at each comma, so write "${meant}" in quotes`,
  several: () => "it is read as one name, so give each name separately",
  empty: () => "give a name",
  pattern: () => "a * within a name is no wildcard, so give each name in full",
  prefix: ({ meant }) => `a * within a name is no wildcard, so write ${meant} as a prefix`,
  prefixOfAll: () => "a * means all only as a name, and not as a prefix",
  default: () => "a quota has no wildcard, so set the default",
  topicName: () => "a topic's name has up to 249 ASCII letters, digits, dots, underscores and hyphens",
  address: () => "it is not an IP address or *, so give the address of the client",
  operation: ({ meant, resourceType }) => `it is not an operation on a ${resourceType}, so use ${meant} or All`,
};
