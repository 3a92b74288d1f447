import process from "node:process";
import { Argument, type Command } from "commander";
import { complete } from "./candidates.ts";
import { listClusterNames } from "./cluster-names.ts";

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

export function addCompletion(program: Command): void {
  program
    .command("completion")
    .description("print the script that gives a shell Tab completion")
    .addArgument(new Argument("<shell>", "the shell").choices(Object.keys(SCRIPTS)))
    .addHelpText("after", SETUP)
    .action((shell: keyof typeof SCRIPTS) => void process.stdout.write(SCRIPTS[shell]));
  program.command("__complete [words...]", { hidden: true }).action(async (words: string[]) => {
    process.stdout.write((await complete(program, words, listClusterNames)).join(""));
  });
}
