// @tier full
// @isolated
import { describe } from "vitest";
import { useWindowsDisks } from "../src/host/sim/options.ts";

/** The scenarios that rename and remove files and directories, on disks with the rules of Windows. */
useWindowsDisks();

describe("moves between log directories", () => import("./moves-scenarios.test.ts"));
describe("topics", () => import("./admin-scenarios.test.ts"));
describe("damaged and set-aside records", () => import("./damage-scenarios.test.ts"));
