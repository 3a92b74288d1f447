import { splitSuperUsers } from "./keys/authorizer.ts";

/** Principals are compared as text, so each of these is a valid one that no client has. */
const SLIPS: readonly (readonly [RegExp, string])[] = [
  [/[,\s]User:/i, "is one principal: separate principals with semicolons, not with commas or spaces"],
  [/^User:[^=]*,[^=]*$/, "is one principal: write User:NAME for each name, and separate them with semicolons"],
  [/^(?!User:)[^"'‘“[]/, "matches nobody: a principal starts with exactly User:"],
  [/^\[/, "matches nobody: remove the brackets, and separate principals with semicolons"],
  [/^User:\s/, "matches nobody: remove the space after the colon"],
  [/^User:["']/, "matches nobody: remove the quotes"],
  [/^User:\*?$/, "matches nobody: name a user, since super.users has no wildcard"],
  [/^User:\/\w+=/, "is in OpenSSL's form: write a subject as Java does, last attribute first, as in CN=ann,O=shop"],
  [
    /^User:(\w+\s+=|\w+=.*(?<!\\),\s+\w+\s*=)/,
    "matches no certificate: write its subject without spaces around commas and equals signs",
  ],
  [
    /^User:(.*,)?(emailAddress|EMAILADDRESS|E)=/,
    "matches no certificate, since Java writes an email address as 1.2.840.113549.1.9.1=#…: use ssl.principal.mapping.rules",
  ],
  [/^User:(cn|ou|o|c)=/, "matches no certificate: write attribute names in upper case, as in CN=ann"],
];

/** What is probably wrong with each principal of super.users. */
export function superUserSlips(text: string): string[] {
  return splitSuperUsers(text).flatMap((principal, index, all) => {
    const slip = SLIPS.find(([pattern]) => pattern.test(principal))?.[1];
    return slip === undefined ? [] : [`${all.length === 1 ? "this" : `entry ${index + 1}`} ${slip}`];
  });
}
