import { z } from "zod";
import { OperationalError } from "../../../lib/error.ts";
import { toHex } from "../../../zookeeper/client/vocabulary.ts";
import type { ConsoleContext } from "../../server/context.ts";
import { NO_INPUT, route } from "../../server/route.ts";
import type { ZnodeBrowser } from "../../znodes/browser.ts";
import { nameFilter } from "./inputs.ts";
import { services } from "./services.ts";
import { memberView } from "./views.ts";

const at = z.object({ path: z.string().min(1).max(4096).describe("Below the chroot path, if there is one") });

function browserOf(context: ConsoleContext): ZnodeBrowser {
  const { znodes } = context.shared(services);
  if (znodes !== undefined) return znodes;
  throw new OperationalError("ERR_NOT_FOUND", "the console has no ZooKeeper address: start it with --zookeeper");
}

export const zookeeperRoutes = {
  "GET /zookeeper": route({
    summary: "The ZooKeeper members, with their roles and lag.",
    changes: false,
    input: NO_INPUT,
    handle: async (_input, context) => {
      if (context.target.zookeeper === undefined) return { members: [] };
      const { members } = (await context.shared(services).monitor.observe()).sample;
      return { members: members.map((member) => memberView(member, members)) };
    },
  }),
  "GET /zookeeper/znode": route({
    summary: "A znode's data without secrets, and what it means to Kafka.",
    changes: false,
    input: at,
    handle: async ({ path }, context) => {
      const { stat, ...znode } = await browserOf(context).read(path);
      return {
        ...znode,
        bytes: stat.dataLength,
        children: stat.numChildren,
        version: stat.version,
        createdAtMs: stat.ctime,
        modifiedAtMs: stat.mtime,
        czxid: `0x${toHex(stat.czxid)}`,
        mzxid: `0x${toHex(stat.mzxid)}`,
        ephemeralOwner: stat.ephemeralOwner === 0n ? null : `0x${toHex(stat.ephemeralOwner)}`,
      };
    },
  }),
  "GET /zookeeper/children": route({
    summary: "One page of a znode's children.",
    changes: false,
    input: at.extend({
      filter: nameFilter,
      offset: z.int().min(0).default(0),
      limit: z.int().min(1).max(500).default(100),
    }),
    handle: async ({ path, ...page }, context) => ({
      offset: page.offset,
      ...(await browserOf(context).children(path, page)),
    }),
  }),
};
