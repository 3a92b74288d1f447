import fs from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { errorCode, ignoreOperational } from "../../lib/error.ts";
import { mountOf } from "./mounts.ts";

/**
 * Returns a test of whether no server can have written a file, or put it in its place.
 * In a new container, that holds for all of the image's own file system.
 */
export function operatorFileTest(isNewContainer: boolean): (path: string) => boolean {
  const isOperators = (path: string): boolean => {
    if (path === "/") return true;
    try {
      const real = join(fs.realpathSync.native(dirname(path)), basename(path));
      const file = fs.lstatSync(real);
      if (file.isSymbolicLink())
        return isOperators(dirname(path)) && isOperators(resolve(dirname(real), fs.readlinkSync(real)));
      const { point: mount, isReadOnly } = mountOf(real);
      const isRootsAlone = file.uid === 0 && (file.mode & 0o022) === 0;
      const isUnchanged = isRootsAlone || isReadOnly || (isNewContainer && mount === "/");
      return isUnchanged && (path === mount || isOperators(dirname(path)));
    } catch (error) {
      ignoreOperational(error);
      // The servers cannot reach what is in a closed folder of the operator.
      return errorCode(error) === "EACCES" && isOperators(dirname(path));
    }
  };
  return (path) => isOperators(resolve(path));
}
