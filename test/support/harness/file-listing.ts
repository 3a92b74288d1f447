/** Generated files by name. */
export type Files = Readonly<Record<string, string>>;

/** Lists the files of each case, each as its difference from the most similar earlier file if that is shorter. */
export function fileListing(cases: readonly (readonly [name: string, files: Files])[]): string {
  const earlier: { number: number; file: string; lines: string[] }[] = [];
  const keyOf = (line: string): string => line.replace(/=.*/, "");
  const sections = cases.map(([name, files], index) => {
    const listings = Object.entries(files).flatMap(([file, content]) => {
      const lines = content.trimEnd().split("\n");
      const differences = earlier
        .filter((base) => base.file === file)
        .map((base) => {
          const removed = base.lines.map(keyOf).filter((key) => !lines.map(keyOf).includes(key));
          const added = lines.filter((line) => !base.lines.includes(line));
          return [
            `${file} as in ${base.number}`,
            ...removed.map((key) => `- ${key}`),
            ...added.map((line) => `+ ${line}`),
          ];
        });
      earlier.push({ number: index + 1, file, lines });
      const whole = lines.length === 1 ? [`${file}: ${lines[0]}`] : [file, ...lines.map((line) => `  ${line}`)];
      return [whole, ...differences].toSorted((a, b) => a.length - b.length)[0];
    });
    return `## ${index + 1}. ${name}\n${listings.join("\n")}\n`;
  });
  return sections.join("\n");
}

/** The lines of a properties file, without its order and comments. */
export function settingLines(text: string): string {
  const lines = text.split("\n").filter((line) => /^[^#]/.test(line));
  return lines.toSorted().join("\n");
}
