import process from "node:process";
import { Argument, type Command } from "commander";

/** Each script asks `odradek __complete` at every Tab, so it fits any release. Without candidates, it completes files. */
const SCRIPTS = {
  bash: `_odradek() {
  local words=("\${COMP_WORDS[@]:1:COMP_CWORD-1}" "$2")
  local IFS=$'\\n'
  COMPREPLY=($("\${1/#\\~/$HOME}" __complete -- "\${words[@]}" 2>/dev/null | cut -f1))
}
complete -o default -F _odradek odradek
`,
  zsh: `_odradek() {
  local -a found=(\${(f)"$(\${~words[1]} __complete -- "\${(@)words[2,CURRENT-1]}" "$PREFIX" 2>/dev/null)"})
  if (( $#found )); then found=("\${(@)found/$'\\t'/:}"); _describe odradek found; else _files; fi
}
compdef _odradek odradek
`,
  fish: `function __odradek_complete
  set -l words (commandline -opc)
  set -l current (commandline -ct)
  $words[1] __complete -- $words[2..] "$current" 2>/dev/null
end
complete -c odradek -f -n '__odradek_complete | string length -q' -a '(__odradek_complete)'
`,
};

const SETUP = `
Add the line for your shell to its startup file:
  eval "$(odradek completion bash)"    # ~/.bashrc
  source <(odradek completion zsh)     # ~/.zshrc, after compinit
  odradek completion fish | source     # ~/.config/fish/config.fish`;

type Candidate = readonly [word: string, description?: string];

export function addCompletion(program: Command): void {
  program
    .command("completion")
    .description("print the script that gives a shell Tab completion")
    .addArgument(new Argument("<shell>", "the shell").choices(Object.keys(SCRIPTS)))
    .addHelpText("after", SETUP)
    .action((shell: keyof typeof SCRIPTS) => void process.stdout.write(SCRIPTS[shell]));
  program
    .command("__complete [words...]", { hidden: true })
    .action((words: string[]) => void process.stdout.write(complete(program, words).join("")));
}

/** The candidates for the last of `words`, one on each line, with any description after a tab. */
export function complete(program: Command, words: readonly string[]): string[] {
  const current = words.at(-1) ?? "";
  // Bash makes three words of --flag=value.
  const before = words.slice(0, -1).filter((word) => word !== "=");
  let command = program;
  for (const word of before) command = command.commands.find((one) => one.name() === word) ?? command;
  return candidatesOf(command, before.at(-1), current)
    .filter(([word]) => word.startsWith(current))
    .map((candidate) => `${candidate.join("\t")}\n`);
}

function candidatesOf(command: Command, previous: string | undefined, current: string): Candidate[] {
  const help = command.createHelp();
  const options = help.visibleOptions(command);
  const valued = options.find(({ required, long, short }) => required && previous && [long, short].includes(previous));
  if (valued !== undefined) return (valued.argChoices ?? []).map((choice) => [choice]);
  const assigned = options.find(({ long }) => current.startsWith(`${long}=`));
  if (assigned !== undefined) return (assigned.argChoices ?? []).map((choice) => [`${assigned.long}=${choice}`]);
  if (current.startsWith("-")) return options.map(({ long, flags, description }) => [long ?? flags, description]);
  return [
    ...help.visibleCommands(command).map((one): Candidate => [one.name(), one.description()]),
    ...command.registeredArguments.flatMap(({ argChoices = [] }) => argChoices.map((choice): Candidate => [choice])),
  ];
}
