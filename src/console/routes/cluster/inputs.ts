import { z } from "zod";

export const brokerId = z.int().min(0).max(0x7fff_ffff);
/** A part of a name, in any case. */
export const nameFilter = z.string().trim().max(1000).default("");
