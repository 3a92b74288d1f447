import { z } from "zod";
import { ownRule } from "../../server/input-problems.ts";

/** The inputs and limits that the routes of this folder share. */

export const PARTITIONS_MAX = 100_000;

export const topicName = z.string().regex(/^[\w.-]{1,249}$/, ownRule("topicName"));
export const identifier = z.string().max(32_767);
export const partitionNumber = z.int32().min(0);
export const offset = z.int().min(0);

export const settingName = z.string().min(1).max(249);
export const settings = z.record(settingName, z.string().max(32_767));
export const settingChanges = { set: settings.default({}), unset: z.array(settingName).max(100).default([]) };
