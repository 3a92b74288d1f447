import { succeed } from "../../servers/shell.ts";
import { LoopDisk } from "../../twins/loop-disk.ts";

/** The image is sparse. */
const SIZE = "16G";

/** A device of its own under a log directory. */
export class BrokerDisk extends LoopDisk {
  readonly #path: string;

  constructor(path: string) {
    super(path);
    this.#path = path;
  }

  /** Keeps the directory's files, which KRaft's formatting has written. Returns the device as MAJOR:MINOR. */
  async attach(): Promise<string> {
    const path = this.#path;
    await succeed(["cp", "-aT", path, `${path}.formatted`]);
    await this.create(SIZE);
    await succeed(["cp", "-aT", `${path}.formatted`, path]);
    // Otherwise the image's pages would be a second cache.
    await succeed(["losetup", "--direct-io=on", (await succeed(["findmnt", "-no", "SOURCE", path])).trim()]);
    return (await succeed(["mountpoint", "-d", path])).trim();
  }
}
