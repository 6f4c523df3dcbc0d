/**
 * `gantry completion SHELL`: prints a script that makes the shell call `gantry __complete` on each Tab press.
 */

import { UsageError } from '../../lib/usage-error.ts';
import type { CommandFunction } from '../command.ts';

/**
 * The completion script for each shell. A script runs gantry by the name that the user typed, so completion
 * also works for `./gantry`.
 */
const scripts: Record<string, string> = {
  bash: `_gantry() {
  local IFS=$'\\n'
  COMPREPLY=($("$1" __complete "\${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null))
}
complete -o bashdefault -o default -F _gantry gantry
`,
  zsh: `#compdef gantry
_gantry() {
  local -a found
  found=(\${(f)"$("\${(Q)words[1]}" __complete "\${(@Q)words[2,CURRENT]}" 2>/dev/null)"})
  if (( \${#found} )); then compadd -- $found; else _files; fi
}
(( $+functions[compdef] )) || { autoload -Uz compinit && compinit }
compdef _gantry gantry
`,
  fish: `function __gantry_complete
  set -l words (commandline -opc) (commandline -ct)
  set -l found ($words[1] __complete $words[2..] 2>/dev/null)
  if set -q found[1]
    printf '%s\\n' $found
  else
    __fish_complete_path (commandline -ct)
  end
end
complete -c gantry -f -a '(__gantry_complete)'
`,
};

export const completion: CommandFunction<object> = async ({ io }, [shell = '']) => {
  const script = scripts[shell];
  if (script === undefined) throw new UsageError(`unsupported shell '${shell}': expected bash, zsh or fish`);
  io.out(script);
  return 0;
};
