import { GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC } from "../../kafka/protocol/internal-topics.ts";
import { maxOf, minOf, sumOf } from "../../lib/collections/lists.ts";
import { evenShare } from "../../lib/network/racks.ts";
import { shellWord } from "../../lib/text/shell-word.ts";
import { counted, lineIf, someOf } from "../../lib/text/wording.ts";
import { warning, type Finding } from "../finding.ts";
import { usersFirstBy } from "../own-topics.ts";
import { machinesByRack, rackLosses, racksOf, type RackLayout, type RackLoss } from "./rack-loss.ts";
import { similarRackFindings } from "./rack-names.ts";

/** The result of `rackLosses` in words, with the way to a safe layout. */

const MANUAL = "docs/operate/sites.md";
const RACKS_SHOWN_MAX = 3;
const COMMANDS_SHOWN_MAX = 10;

/** Only warnings. There are none for a layout that survives the loss of any rack. */
export function rackFindings(layout: RackLayout): Finding[] {
  const losses = rackLosses(layout);
  return [
    ...similarRackFindings(racksOf(layout)),
    ...quorumFindings(layout, losses),
    ...topicFindings(layout, losses),
    ...defaultFindings(layout, losses),
  ];
}

/** What an operator should know even about a safe layout. */
export interface RackCaveats {
  /** The racks that can hold all copies of an acknowledged record. */
  readonly alone: readonly string[];
  readonly lacksVoters: boolean;
  readonly votersWithoutRack: readonly number[];
}

export function rackCaveats(layout: RackLayout): RackCaveats | undefined {
  const losses = rackLosses(layout);
  if (losses.length === 0) return undefined;
  return {
    alone: losses.filter(({ acknowledgesAlone }) => acknowledgesAlone).map(({ rack }) => rack),
    lacksVoters: layout.voters.length === 0,
    votersWithoutRack: layout.voters.filter(({ rack }) => rack === undefined).map(({ id }) => id),
  };
}

export function rackNotes(layout: RackLayout): string[] {
  const caveats = rackCaveats(layout);
  if (caveats === undefined) return [];
  const { alone, lacksVoters, votersWithoutRack: unknown } = caveats;
  return [
    ...lineIf(
      alone.length > 0,
      `While the other replicas are out of sync, ${anyRackOf(alone)} can hold all copies of an acknowledged record. ` +
        '"odradek status" shows when that is the case.',
    ),
    ...lineIf(lacksVoters, "The quorum was not checked, because its voters are unknown or have weights."),
    ...lineIf(
      unknown.length > 0,
      `The rack of ${voterNoun(layout)} ${someOf(unknown)} is unknown. It is taken to be none of the brokers' racks.`,
    ),
  ];
}

function voterNoun({ isKraft }: RackLayout): string {
  return isKraft === true ? "controller" : "ZooKeeper member";
}

function anyOf(losses: readonly RackLoss[]): string {
  return anyRackOf(losses.map(({ rack }) => rack));
}

function anyRackOf(racks: readonly string[]): string {
  return racks.length > 2 ? `any of the racks ${someOf(racks)}` : `rack ${racks.join(" or ")}`;
}

function quorumFindings(layout: RackLayout, losses: readonly RackLoss[]): Finding[] {
  const noun = voterNoun(layout);
  const places = losses
    .toSorted((a, b) => b.voters.length - a.voters.length)
    .slice(0, 3)
    .map(({ rack }) => rack);
  const goal =
    places.length === 3
      ? `Run three ${noun}s, one in each of the racks ${someOf(places.toSorted())}.`
      : `Two racks are too few for a quorum that survives either. Run three ${noun}s: ` +
        `one in ${places.join(", one in ")}, and one in a third place.`;
  const key = layout.isKraft === true ? "controller" : "zookeeper";
  const how = `In cluster.yaml, set "${key}: true" for those hosts and false for the others`;
  return losses
    .filter(({ stopsQuorum }) => stopsQuorum)
    .map(({ rack, voters }) =>
      warning(
        "rack-holds-quorum",
        `The loss of rack ${rack} would stop the quorum: it has ${voters.length} of ` +
          `${counted(layout.voters.length, noun)} (${someOf(voters)}). Until the quorum is back, no leader is replaced, ` +
          "and writes with acks=all stop on every partition with a replica there.",
        `${goal} ${how}, and deploy (${MANUAL}).`,
      ),
    );
}

function someTopics(names: readonly string[]): string {
  return someOf(usersFirstBy(names, (name) => name));
}

function effectsOf({ lostTopics, unwritableTopics, groups, transactions }: RackLoss): string {
  return [
    ...lineIf(lostTopics.length > 0, `lose partitions of ${someTopics(lostTopics)}`),
    ...lineIf(unwritableTopics.length > 0, `stop writes with acks=all to ${someTopics(unwritableTopics)}`),
    ...lineIf(groups === "lost", "lose offsets of consumer groups"),
    ...lineIf(groups === "unwritable", "stop consumer groups"),
    ...lineIf(transactions === "lost", "lose the state of transactions"),
    ...lineIf(transactions === "unwritable", "stop transactions"),
  ].join("; ");
}

function harmedTopics({ lostTopics, unwritableTopics, groups, transactions }: RackLoss): string[] {
  return [
    ...lostTopics,
    ...unwritableTopics,
    ...lineIf(groups !== "survives", GROUP_METADATA_TOPIC),
    ...lineIf(transactions !== "survives", TRANSACTION_STATE_TOPIC),
  ];
}

function topicFindings(layout: RackLayout, losses: readonly RackLoss[]): Finding[] {
  const harmful = losses.filter((loss) => harmedTopics(loss).length > 0);
  if (harmful.length === 0) return [];
  const byEffects = [...Map.groupBy(harmful, effectsOf)];
  const unshown = sumOf(byEffects.slice(RACKS_SHOWN_MAX), ([, racks]) => racks.length);
  const message = [
    ...byEffects.slice(0, RACKS_SHOWN_MAX).map(([effects, racks]) => `The loss of ${anyOf(racks)} would ${effects}.`),
    ...lineIf(unshown > 0, `Topics also depend on ${counted(unshown, "more rack")}.`),
  ].join(" ");
  return [
    { ...warning("rack-holds-replicas", message, ""), ...topicAdvice(layout, new Set(harmful.flatMap(harmedTopics))) },
  ];
}

function topicAdvice(layout: RackLayout, topics: ReadonlySet<string>): Pick<Finding, "fix" | "commands"> {
  const unknown = layout.brokers.filter(({ rack }) => rack === undefined).map(({ id }) => id);
  if (unknown.length > 0)
    return { fix: `First start broker ${someOf(unknown)} with a broker.rack, and then check again.`, commands: [] };
  const byTopic = Map.groupBy(layout.partitions, ({ topic }) => topic);
  const needs = Array.from(topics, (topic) => {
    const partitions = byTopic.get(topic) ?? [];
    const factor = minOf(partitions.map(({ replicas }) => replicas.length));
    return { topic, factor, minIsr: maxOf(partitions.map(({ minIsr }) => minIsr)) };
  });
  const { machines, steps } = withEnoughMachines(layout, needs);
  const raises = needs.flatMap((need) => {
    const factor = safeFactor(machines, need);
    return lineIf(factor > need.factor, `odradek topics alter ${shellWord(need.topic)} --replication-factor ${factor}`);
  });
  const unshown = raises.length - COMMANDS_SHOWN_MAX;
  return {
    fix: [
      ...steps,
      `${raises.length > 0 ? "Add replicas, and spread them" : "Spread the replicas"} over the racks (${MANUAL}).`,
      "Clients can go on meanwhile.",
      ...lineIf(unshown > 0, `Afterwards, "odradek doctor" has the commands for ${counted(unshown, "more topic")}.`),
    ].join(" "),
    commands: [...raises.slice(0, COMMANDS_SHOWN_MAX), "odradek rebalance --execute"],
  };
}

function defaultFindings(layout: RackLayout, losses: readonly RackLoss[]): Finding[] {
  const harmful = losses.filter(({ unsafeDefaults }) => unsafeDefaults.length > 0);
  if (harmful.length === 0) return [];
  const keys = new Set(harmful.flatMap(({ unsafeDefaults }) => unsafeDefaults));
  const unsafe = (layout.defaults ?? []).filter(({ key }) => keys.has(key));
  const { machines, steps } = withEnoughMachines(layout, unsafe);
  // The doctor's check of the replication settings advises this factor for the same keys.
  const usual = Math.min(
    advisedFactor(layout),
    sumOf(machines, (count) => count),
  );
  const raised = unsafe.flatMap((setting) => {
    const factor = safeFactor(machines, setting);
    return lineIf(factor > setting.factor, `${setting.key}=${Math.max(factor, usual)}`);
  });
  return [
    warning(
      "rack-unsafe-defaults",
      `The loss of ${anyOf(harmful)} would stop or lose topics that are created with ` +
        `${unsafe.map(({ key, factor }) => `${key}=${factor}`).join(", ")}.`,
      [...steps, ...lineIf(raised.length > 0, `Set ${raised.join(", ")} for every broker (${MANUAL}).`)].join(" "),
    ),
  ];
}

interface Need {
  readonly factor: number;
  readonly minIsr: number;
}

/** The machines per rack with which min.insync.replicas remain after the loss of any rack, and how to get them. */
function withEnoughMachines(layout: RackLayout, needs: readonly Need[]): { machines: number[]; steps: string[] } {
  const minIsr = maxOf(needs.map((need) => need.minIsr));
  const racks = Array.from(machinesByRack(layout), ([rack, count]) => ({ name: `rack ${rack}`, count }));
  if (racks.length === 1) racks.push({ name: "a second rack", count: 0 });
  const present = racks.map(({ count }) => count);
  if (sumOf(present, (count) => count) - maxOf(present) >= minIsr) return { machines: present, steps: [] };
  const each = Math.ceil(minIsr / (racks.length - 1));
  const additions = racks
    .filter(({ count }) => count < each)
    .map(({ name, count }) => `${counted(each - count, "server")} to ${name}`);
  const otherwise = minIsr > 2 ? ", or lower min.insync.replicas to 2 and check again" : "";
  return {
    machines: present.map((count) => Math.max(count, each)),
    steps: [`With min.insync.replicas=${minIsr}, first add ${additions.join(" and ")}${otherwise}.`],
  };
}

/** The present replication factor if it survives once it is spread evenly, or else the least that does. */
function safeFactor(machines: readonly number[], { factor, minIsr }: Need): number {
  // The replicas beyond the fullest rack's must reach the minimum, so each other rack needs its share of that.
  const others = machines.toSorted((a, b) => b - a).slice(1);
  return Math.max(factor, minIsr + evenShare(others, minIsr));
}

/** Three, or four where the brokers are in two racks that both have enough machines. */
export function advisedFactor(layout: RackLayout): number {
  const usual = { factor: 3, minIsr: 2 };
  if (machinesByRack(layout).size < 2) return usual.factor;
  const { machines, steps } = withEnoughMachines(layout, [usual]);
  return steps.length === 0 ? safeFactor(machines, usual) : usual.factor;
}
