/** The `kubectl` commands of the manual and of the manifests' comments. They are run as they are written there. */
import { readFileSync } from 'node:fs'
import { checkout, log, shell } from './shell.ts'

const sources = [
  'docs/production/kubernetes.md',
  'docs/deployments/volumes.md',
  'examples/deploy/kubernetes.yaml',
  'examples/deploy/single.yaml',
  'examples/deploy/stateful-set.yaml',
]
const commandsIn = (file: string): string[] =>
  readFileSync(checkout + file, 'utf8').match(/kubectl [^`\n]+/g) ?? []
const commands = sources.flatMap(commandsIn)

export const unusedCommands = new Set(commands)

export function kubectl(words: string): Promise<string> {
  log(`kubectl ${words}`)
  return shell(`timeout 500 kubectl ${words}`)
}

/** Runs the documented command that begins with these words. `value` replaces its placeholder. */
export function documented(start: string, value = ''): Promise<string> {
  const command = commands.find((one) => one.startsWith(`kubectl ${start}`))
  if (command === undefined) throw new Error(`kubectl ${start} is not documented`)
  unusedCommands.delete(command)
  return kubectl(command.slice('kubectl '.length).replace(/\bNODE\b/, value))
}
