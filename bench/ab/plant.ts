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
    while (now < began + due) {
      // Reading the CPU time is a system call, so most of the time is spent on the clock, which is none.
      for (const untilMs = performance.now() + (began + due - now) / 1000; performance.now() < untilMs;);
      now = usedMicroseconds();
    }
    burnt += now - began;
  }, INTERVAL_MS).unref();
}
