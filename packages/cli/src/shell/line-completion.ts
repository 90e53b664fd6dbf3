/** Completes commands, flags and paths in the shell. */
import type { Command, Ensemble } from '../frame/command.ts'
import { onOneLine } from '../text/printable.ts'
import { quoted } from './line-words.ts'

/** Timeout for listing znodes during tab completion. */
const maxWaitMs = 2_000

/** Returns the completions of the line's last word, and the word itself, as `readline` expects. */
export async function completionsOf(
  line: string,
  commands: readonly Command[],
  ensemble: Ensemble,
): Promise<readonly [readonly string[], string]> {
  const [, before = '', word = ''] = /^(.*?)((?:\\.|[^\s\\])*)$/su.exec(line) ?? []
  const [name] = before.trim().split(/\s+/)
  const names = commands.map((one) => one.name)
  let known: readonly string[] = []
  if (name === undefined || name === '') known = [...names, 'help', 'exit']
  else if (name === 'help') known = names
  else if (word.startsWith('--')) {
    const flags = Object.keys(commands.find((one) => one.name === name)?.flags ?? {})
    known = [...flags, 'json'].map((flag) => `--${flag}`)
  } else if (word.startsWith('/')) return [await pathsFrom(word, ensemble), word]
  // As in other shells, a space follows a command or a flag.
  return [startingWith(known, word).map((one) => `${one} `), word]
}

async function pathsFrom(word: string, ensemble: Ensemble): Promise<readonly string[]> {
  const slash = word.lastIndexOf('/')
  const parent = word.slice(0, slash).replace(/\\(.)/gsu, '$1')
  try {
    const reader = await ensemble.reader()
    const names = await reader.children(parent === '' ? '/' : parent, { timeoutMs: maxWaitMs })
    // A name with control characters cannot be typed.
    const typable = names.filter((name) => onOneLine(name) === name)
    const paths = typable.map((name) => `${word.slice(0, slash)}/${quoted(name)}`)
    return startingWith(paths, word)
  } catch {
    return []
  }
}

function startingWith(all: readonly string[], word: string): readonly string[] {
  return all.filter((one) => one.startsWith(word))
}
