import { CONTROLLER } from "../../run/deploy/cluster-file/spec.ts";
import { COMPANIONS } from "../../run/deploy/companions/all.ts";
import { placesWith } from "../../run/deploy/companions/plan.ts";
import { withPresentMembers } from "../../run/deploy/identity/present-members.ts";
import { planDestroy, type Removal } from "../../run/deploy/plan/destroy.ts";
import { checkResponders } from "../../run/deploy/preflight/responders.ts";
import { placeText } from "../../run/deploy/remote/fleet.ts";
import type { Script } from "../../run/deploy/remote/script.ts";
import { all, changeServer, changeServers } from "../../run/deploy/roll/execute.ts";
import { retireScript, uninstallScript } from "../../run/deploy/roll/scripts.ts";
import { setStateAside } from "../../run/deploy/saved-state/file.ts";
import { asFound } from "../../run/deploy/security/stages.ts";
import { vaultDirectory } from "../../run/deploy/security/vault.ts";
import { isServing } from "../../run/deploy/survey/facts.ts";
import { surveySite } from "../../run/deploy/survey/survey.ts";
import { counted } from "../../lib/text/wording.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { requireConsent } from "../io/consent.ts";
import { reportLines } from "../../admin/doctor/report.ts";
import { ExitCode } from "../io/command-io.ts";
import { findingsOf, hasProblem, humanOutput, withSite, type SiteOptions } from "./session.ts";

export interface DestroyOptions extends SiteOptions {
  readonly data?: boolean;
  readonly plan?: boolean;
  readonly yes?: boolean;
}

/** Stops the cluster, and removes its units and programs. */
export function destroy(options: DestroyOptions, io: AdminIo): Promise<number> {
  const say = humanOutput(options, io);
  const deletesData = options.data === true;
  return withSite(options, io, async (site) => {
    const { spec } = site;
    const survey = await surveySite(site, { locks: options.plan !== true });
    const { removals, spared, goesOn, findings } = planDestroy(spec, survey);
    const strangers = checkResponders(survey);
    for (const { message } of strangers) io.err(message);
    const companions = COMPANIONS.filter(({ partOfBroker }) => partOfBroker === undefined)
      .map((companion) => ({ ...companion, places: placesWith(companion, survey.servers) }))
      .filter(({ places }) => places.length > 0);
    const checks = [{ name: "servers", title: "Servers", skipped: undefined, findings }];
    const result = (ok: boolean): number => {
      const nodes = removals.map(({ place: { id, address }, data }) => ({ id, address, data }));
      if (options.json === true)
        io.out(
          JSON.stringify({
            ok,
            dataDeleted: ok && deletesData && options.plan !== true,
            nodes,
            spared: spared.map(({ id, address }) => ({ id, address })),
            findings: findingsOf(checks),
          }),
        );
      return ok ? ExitCode.ok : ExitCode.failed;
    };
    if (hasProblem(checks)) {
      for (const line of [...reportLines({ nodes: [], cluster: undefined }, checks), "Nothing was changed."]) say(line);
      return result(false);
    }
    for (const { place, data } of removals) {
      say(`${placeText(place)}: stop the services, remove their units and the programs in ${spec.paths.install}`);
      if (data.length > 0) say(`  ${deletesData ? "DELETE" : "keep"} the settings and ${data.join(", ")}`);
    }
    for (const { remove, places } of companions)
      for (const place of places) say(`${placeText(place)}: remove ${remove.removed}, and keep ${remove.kept}`);
    for (const place of spared) say(`${placeText(place)}: leave it as it is, because ${spec.file} does not name it`);
    if (options.plan === true) return result(true);
    const what = `the cluster on ${counted(removals.length, "server")}`;
    await requireConsent(deletesData ? `Destroy ${what}, and delete all of its data?` : `Destroy ${what}?`, options);
    const onAll = (action: string, script: (removal: Removal) => Script): Promise<void> =>
      all(removals.map((removal) => changeServer(site, removal.place, action, script(removal))));
    for (const { remove, places } of companions) await changeServers(site, places, remove);
    const hasQuorum = survey.servers.some(({ place }) => isServing(survey.cluster, place));
    if (hasQuorum && !goesOn && strangers.length === 0)
      for (const { monitoring } of companions)
        await monitoring?.end(asFound(withPresentMembers(site, survey.servers), survey.servers), say);
    // A broker needs ZooKeeper or the controllers to stop cleanly.
    await onAll("stopping the broker", ({ further }) => retireScript(spec, ...further, "kafka"));
    await onAll("stopping the controller", () => retireScript(spec, CONTROLLER));
    await onAll("stopping ZooKeeper", () => retireScript(spec, "zookeeper"));
    await onAll("removing files", ({ data }) => uninstallScript(spec, deletesData ? data : undefined));
    if (deletesData && !goesOn) for (const line of setStateAside(spec)) say(line);
    say(deletesData ? "Destroyed, with its data." : "Destroyed. odradek deploy starts it again with the same data.");
    if (spared.length > 0) say(`Not changed: ${spared.map(placeText).join(", ")}.`);
    if (deletesData && spared.length === 0 && site.vault !== undefined)
      say(
        `${vaultDirectory(spec)} is kept. Delete it, unless the next cluster is to have the same authority and passwords.`,
      );
    return result(true);
  });
}
