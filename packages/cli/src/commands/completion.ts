/** `conclave completion`: scripts with which bash and zsh complete commands and flags. */
import { UsageError } from '../configuration/usage.ts'
import { commonFlags } from '../frame/arguments.ts'
import { defineCommand, type Command } from '../frame/command.ts'
import type { CommandGroup } from '../frame/help.ts'

/** Returns the command `completion` for these groups and itself. */
export function completionOver(groups: readonly CommandGroup[]): Command {
  const completion = defineCommand({
    name: 'completion',
    about: 'Prints a script for completion in bash or zsh',
    form: 'bash|zsh',
    examples: [
      'completion bash > /etc/bash_completion.d/conclave',
      'completion zsh > ~/.zfunc/_conclave',
    ],
    async run({ values: [shell], screen }) {
      const commands = [...groups.flatMap((group) => group.commands), completion]
      if (shell === 'bash') await screen.write(bashScript(commands))
      else if (shell === 'zsh') await screen.write(zshScript(commands))
      else throw new UsageError(`there is completion for bash and zsh, not for ${String(shell)}`)
      return undefined
    },
  })
  return completion
}

/** After `--`, and for arguments without dashes, both scripts complete files. */
function bashScript(commands: readonly Command[]): string {
  const names = [...commands.map(({ name }) => name), 'help']
  const cases = commands.map((one) => `    ${one.name}) words='${flagsOf(one).join(' ')}' ;;\n`)
  return `_conclave() {
  local current=\${COMP_WORDS[COMP_CWORD]} command= words= index
  COMPREPLY=()
  for ((index = 1; index < COMP_CWORD; index++)); do
    case \${COMP_WORDS[index]} in
      --) return ;;
      ${names.join('|')}) command=\${command:-\${COMP_WORDS[index]}} ;;
    esac
  done
  case $command in
    '') words='${names.join(' ')}' ;;
    help) words='${names.join(' ')}' ;;
${cases.join('')}  esac
  COMPREPLY=($(compgen -W "$words" -- "$current"))
}
complete -o default -F _conclave conclave
`
}

function zshScript(commands: readonly Command[]): string {
  const lines = commands.map(({ name, about }) => `    '${name}:${about.replaceAll("'", '’')}'\n`)
  const cases = commands.map((one) => `    ${one.name}) compadd -- ${flagsOf(one).join(' ')} ;;\n`)
  return `#compdef conclave
_conclave() {
  local -a commands
  local command= index
  commands=(
${lines.join('')}    'help:Shows the help of a command'
  )
  for ((index = 2; index < CURRENT; index++)); do
    if (( \${commands[(I)\${words[index]}:*]} )); then
      command=$words[index]
      break
    fi
  done
  if [[ $command == (|help) && $words[CURRENT] != -* ]]; then
    _describe command commands
    return
  fi
  if [[ $words[CURRENT] != -* ]] || (( \${words[(i)--]} < CURRENT )); then
    _files
    return
  fi
  case $command in
    ''|help) compadd -- ${Object.keys(commonFlags)
      .map((flag) => `--${flag}`)
      .join(' ')} ;;
${cases.join('')}  esac
}
if [[ $zsh_eval_context[-1] == loadautofunc ]]; then _conclave "$@"; else compdef _conclave conclave; fi
`
}

function flagsOf({ name, flags }: Command): readonly string[] {
  // `serve` does not take the common flags.
  const all = name === 'serve' ? flags : { ...flags, ...commonFlags }
  return Object.keys(all).map((flag) => `--${flag}`)
}
