// Loaded into a server's processes, it adds a known share to their CPU time.
import process from "node:process";
import { isMainThread } from "node:worker_threads";

const INTERVAL_MS = 25;
const share = Number(process.env["ODRADEK_BENCH_PLANT"]) / 100;

function usedMicroseconds(): number {
  const { user, system } = process.cpuUsage();
  return user + system;
}

if (isMainThread) {
  let burnt = 0;
  setInterval(() => {
    const began = usedMicroseconds();
    const due = share * (began - burnt) - burnt;
    let now = began;
    while (now < began + due) now = usedMicroseconds();
    burnt += now - began;
  }, INTERVAL_MS).unref();
}
