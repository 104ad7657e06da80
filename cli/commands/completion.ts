// milena completion: the scripts with which shells ask complete.ts. Where it has no candidates, they offer files.

import { Argument, type Command } from 'commander'
import type { Context } from '../context.ts'
import { examples } from '../options.ts'

const SCRIPTS = {
  // COMP_WORDS is split at ':' and '=' too, which would take HOST:PORT apart, so the line is split here.
  bash: `_milena() {
  local line=\${COMP_LINE:0:COMP_POINT} words candidate
  read -ra words <<<"$line"
  [[ $line == *[[:space:]] ]] && words+=('')
  local before=\${words[\${#words[@]}-1]%"$2"}
  COMPREPLY=()
  while IFS= read -r candidate; do
    COMPREPLY+=("\${candidate#"$before"}")
  done < <("$1" __complete "\${words[@]:1}" 2>/dev/null)
}
complete -o default -F _milena milena
`,
  zsh: `#compdef milena
_milena() {
  local -a candidates
  candidates=(\${(f)"$("\${words[1]}" __complete "\${(@Q)words[2,CURRENT]}" 2>/dev/null)"})
  if (( \${#candidates} )); then compadd -a candidates; else _files; fi
}
if [[ \${funcstack[1]} == _milena ]]; then _milena "$@"; else compdef _milena milena; fi
`,
  fish: `function __milena_complete
  set -l words (commandline -opc)
  set -l partial (commandline -ct)
  $words[1] __complete $words[2..] "$partial" 2>/dev/null | string match '*'
  or __fish_complete_path "$partial"
end
complete -c milena -f -a '(__milena_complete)'
`,
}

export function register(completion: Command, { output }: Context): void {
  examples(
    completion,
    'eval "$(milena completion bash)"     # in ~/.bashrc',
    'eval "$(milena completion zsh)"      # in ~/.zshrc, after compinit',
    'milena completion fish | source      # in ~/.config/fish/config.fish',
  )
    .addArgument(new Argument('<shell>').choices(Object.keys(SCRIPTS)))
    .action(async (shell: keyof typeof SCRIPTS) => void (await output.write(SCRIPTS[shell])))
}
