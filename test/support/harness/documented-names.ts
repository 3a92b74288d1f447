import { codeSpansOf, rowsOf, sectionsOf } from "./markdown.ts";

/* The names that programs take from the reference pages. See docs/internals/testing.md#the-last-releases-manual. */

export type ReadFile = (path: string) => string;

interface Entry {
  readonly name: string;
  /** A command's options, a route's parameters or a metric's labels. */
  readonly parts?: readonly string[];
}

interface List {
  readonly kind: string;
  readonly file: string;
  readonly entriesOf: (text: string) => Entry[];
}

const CONFIG_SECTIONS = { broker: /^Brokers/, topic: /^Topics/, member: /^ZooKeeper members/ };

const LISTS: readonly List[] = [
  { kind: "command", file: "docs/reference/commands.md", entriesOf: commandsIn },
  { kind: "script", file: "docs/reference/scripts.md", entriesOf: scripts },
  ...Object.entries(CONFIG_SECTIONS).map(([owner, heading]) => ({
    kind: `${owner} key`,
    file: "docs/reference/config.md",
    entriesOf: (text: string) => configKeys(section(text, heading)),
  })),
  { kind: "key of cluster.yaml", file: "docs/reference/cluster-file.md", entriesOf: clusterFileKeys },
  // The manual leaves the chart's values to the chart, and Helm refuses any that the schema lacks.
  { kind: "chart value", file: "charts/odradek/values.schema.json", entriesOf: (text) => valuesOf(JSON.parse(text)) },
  { kind: "image variable", file: "docs/reference/image.md", entriesOf: (text) => firstColumn(text, /^Variables?$/) },
  {
    kind: "option of startCluster()",
    file: "docs/develop/api.md",
    entriesOf: (text) => firstColumn(section(text, /^`startCluster\(/), /^Option$/),
  },
  { kind: "console route", file: "docs/reference/console-api.md", entriesOf: consoleRoutes },
  { kind: "registry route", file: "docs/develop/registry.md", entriesOf: registryRoutes },
  { kind: "metric", file: "docs/reference/metrics.md", entriesOf: metrics },
  { kind: "error code", file: "docs/reference/errors.md", entriesOf: (text) => firstColumn(text, /./) },
];

export const KINDS = LISTS.map(({ kind }) => kind);

export interface Removal {
  readonly kind: string;
  /** What an upgrade step must have in backticks. */
  readonly name: string;
  /** The entry that has lost this part. */
  readonly from?: string;
}

/** What the earlier files list and the later ones do not. The parts of a removed entry are not reported again. */
export function removedNames(earlier: ReadFile, later: ReadFile): Removal[] {
  return LISTS.flatMap((list) => {
    const { kind } = list;
    const remaining = entriesIn(list, later);
    return entriesIn(list, earlier).flatMap(({ name, parts = [] }) => {
      const namesakes = remaining.filter((entry) => entry.name === name);
      if (namesakes.length === 0) return [{ kind, name }];
      const remainingParts = namesakes.flatMap((entry) => entry.parts ?? []);
      return parts.filter((part) => !remainingParts.includes(part)).map((part) => ({ kind, name: part, from: name }));
    });
  });
}

function entriesIn({ kind, file, entriesOf }: List, read: ReadFile): Entry[] {
  const entries = entriesOf(read(file));
  if (entries.length === 0) throw new Error(`Found no ${kind} in ${file}. Adapt documented-names.ts to its layout.`);
  return entries;
}

function section(page: string, heading: RegExp): string {
  return sectionsOf(page, 2).find((one) => heading.test(one.heading))?.text ?? "";
}

function firstColumn(text: string, title: RegExp): Entry[] {
  return rowsOf(text, title).flatMap(([first]) => codeSpansOf(first).map((name) => ({ name })));
}

/** A command has the options in its tables, the shared ones that it names or links to, and those of its parent. */
export function commandsIn(page: string): Entry[] {
  const sections = sectionsOf(page, 2, 3);
  const textOf = (heading: string): string => sections.find((one) => one.heading === heading)?.text ?? "";
  const optionsIn = (text: string): string[] => {
    // Release 0.12.0 calls this line "Connection options".
    const shared = /^\[(?:Shared|Connection) options\]\S* (.*)/m.exec(text)?.[1] ?? "";
    const sets = Array.from(shared.matchAll(/\[(.+?)\]\(#/g), ([, heading = ""]) => textOf(heading));
    const rows = [text, ...sets].flatMap((part) => firstColumn(part, /./).map(({ name }) => name));
    return [...rows, ...codeSpansOf(shared)].flatMap((usage) => usage.match(/(?<=^|, )--?[\w-]+/g) ?? []);
  };
  return sections.map(({ heading, text }) => {
    if (!heading.startsWith("odradek ")) return { name: "odradek", parts: optionsIn(text) };
    if (sections.some((other) => other.heading.startsWith(`${heading} `))) return { name: heading };
    const parent = textOf(heading.replace(/ \S+$/, ""));
    return { name: heading, parts: [...optionsIn(text), ...optionsIn(parent)] };
  });
}

function scripts(page: string): Entry[] {
  return rowsOf(page, /^Script$/)
    .filter(([, status]) => status === "present")
    .flatMap(([names]) => codeSpansOf(names).map((name) => ({ name })));
}

/** Tables of keys without effect are titled in the plural. A key with an effect is its own part, so that losing that counts. */
function configKeys(text: string): Entry[] {
  return [...firstColumn(text, /^Key$/).map(({ name }) => ({ name, parts: [name] })), ...firstColumn(text, /^Keys\b/)];
}

function clusterFileKeys(page: string): Entry[] {
  const [opening = ""] = page.split(/^## /m);
  const places = { "": opening, "backup.": section(page, /^Backups$/), "standby.": section(page, /^Standby$/) };
  return Object.entries(places).flatMap(([prefix, text]) =>
    rowsOf(text, /^Key$/).flatMap(([first]) => {
      // The row "`ssh.user`, `.key`" stands for ssh.user and ssh.key.
      const keys = codeSpansOf(first);
      const parent = keys[0]?.replace(/\.\w+$/, "");
      return keys.map((key) => ({ name: prefix + (key.startsWith(".") ? parent + key : key) }));
    }),
  );
}

interface Schema {
  readonly properties?: Readonly<Record<string, Schema>>;
}

function valuesOf({ properties = {} }: Schema, prefix = ""): Entry[] {
  return Object.entries(properties).flatMap(([key, schema]) => [
    { name: prefix + key },
    ...valuesOf(schema, `${prefix}${key}.`),
  ]);
}

function consoleRoutes(page: string): Entry[] {
  return rowsOf(page, /^Route$/).flatMap(([route, input]) => {
    const parameters = codeSpansOf(input).map((parameter) => parameter.replace(/\?$/, ""));
    return codeSpansOf(route).map((name) => ({ name, parts: parameters }));
  });
}

/** A row lists a path with its relatives, so all but the first count as its parts. */
function registryRoutes(page: string): Entry[] {
  return rowsOf(page, /^Path$/).map(([paths, methods = "", parameters]) => {
    const [name = "", ...relatives] = codeSpansOf(paths);
    return { name, parts: [...relatives, ...(methods.match(/\b[A-Z]+\b/g) ?? []), ...codeSpansOf(parameters)] };
  });
}

function metrics(page: string): Entry[] {
  return rowsOf(page, /^Metric$/).flatMap(([metric, , labels]) =>
    codeSpansOf(metric).map((name) => ({ name, parts: codeSpansOf(labels) })),
  );
}
