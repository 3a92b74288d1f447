import { nativeModule } from "../../../lib/native-module.ts";

export const snappy = nativeModule<typeof import("snappy")>("snappy");
export const lz4 = nativeModule<typeof import("lz4-napi")>("lz4-napi");
export const zstd = nativeModule<typeof import("@toondepauw/node-zstd")>("@toondepauw/node-zstd");
