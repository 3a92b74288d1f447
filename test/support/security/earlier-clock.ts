/** NODE_OPTIONS with which one process issues its certificates `days` ago. OpenSSL and its children keep the real time. */
export function earlierClock(days: number): string {
  const code = `const now = Date.now; Date.now = () => now() - ${days} * 864e5; delete process.env.NODE_OPTIONS;`;
  return `--import=data:text/javascript,${encodeURIComponent(code)}`;
}
