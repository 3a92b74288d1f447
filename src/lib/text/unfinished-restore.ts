/** For a log directory in which a release up to 0.11.0 has left the folder of an unfinished offline restore. */
export const UNFINISHED_RESTORE_ADVICE =
  "Finish it by running the same command with the release that began it. To give it up instead, remove that folder " +
  "from every log directory of every broker, but only if none of them contains the file sealed.json";
