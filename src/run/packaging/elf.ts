/** What a 64-bit little-endian ELF file needs in order to run. Source: the System V ABI, chapters 4 and 5. */
export interface ElfNeeds {
  readonly machine: number;
  /** The path of the dynamic loader; undefined in a library or a static program. */
  readonly interpreter: string | undefined;
  readonly libraries: readonly string[];
}

const MAGIC = Buffer.from("\x7FELF\x02\x01", "latin1");
const [PT_LOAD, PT_DYNAMIC, PT_INTERP] = [1, 2, 3];
const [DT_NULL, DT_NEEDED, DT_STRTAB] = [0, 1, 5];
const DYNAMIC_ENTRY_BYTES = 16;

/** Undefined for any other kind of file, and for a truncated one. */
export function readElf(file: Buffer): ElfNeeds | undefined {
  if (!file.subarray(0, MAGIC.length).equals(MAGIC)) return undefined;
  try {
    return parse(file);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ERR_OUT_OF_RANGE") return undefined;
    if ((error as NodeJS.ErrnoException).code === "ERR_BUFFER_OUT_OF_BOUNDS") return undefined;
    throw error;
  }
}

function parse(file: Buffer): ElfNeeds | undefined {
  const long = (at: number): number => Number(file.readBigUInt64LE(at));
  const text = (at: number): string => file.toString("latin1", at, file.indexOf(0, at));
  const segments = Array.from({ length: file.readUInt16LE(0x38) }, (_, index) => {
    const at = long(0x20) + index * file.readUInt16LE(0x36);
    return { type: file.readUInt32LE(at), offset: long(at + 8), address: long(at + 16), size: long(at + 32) };
  });
  if (segments.some(({ offset, size }) => offset + size > file.length)) return undefined;

  const names: number[] = [];
  let strings = 0;
  const dynamic = segments.find(({ type }) => type === PT_DYNAMIC);
  for (let at = dynamic?.offset; at !== undefined && long(at) !== DT_NULL; at += DYNAMIC_ENTRY_BYTES) {
    if (long(at) === DT_NEEDED) names.push(long(at + 8));
    if (long(at) === DT_STRTAB) strings = long(at + 8);
  }
  // The string table is given by its address in memory.
  const loaded = segments.find(
    ({ type, address, size }) => type === PT_LOAD && address <= strings && strings < address + size,
  );
  const table = loaded === undefined ? strings : strings - loaded.address + loaded.offset;
  const interpreter = segments.find(({ type }) => type === PT_INTERP);
  return {
    machine: file.readUInt16LE(0x12),
    interpreter: interpreter === undefined ? undefined : text(interpreter.offset),
    libraries: names.map((name) => text(table + name)),
  };
}
