/** The commands that .ci/run would run, for the tests of its coverage. */
import { execFileSync } from 'node:child_process'
import { readManifest, readText, root } from '../support/source-files.ts'

export function output(command: string, variables: NodeJS.ProcessEnv = {}): string {
  const unset = {
    CLOUD: undefined,
    CONCLAVE_TEST_THREAD: undefined,
  }
  const PATH = `${root}/node_modules/.bin:${process.env['PATH']}`
  const env = { ...process.env, ...unset, PATH, ...variables }
  return execFileSync('bash', ['-c', command], { cwd: root, env, encoding: 'utf8' }).trimEnd()
}

export const scripts = readManifest('package.json').scripts ?? {}
export const scriptCall = /\bnpm (?:run )?(test(?!:)|start|(?<=run )[\w:-]+)(?: --(?= |$))?/g

/** Returns the commands of these groups, without the names of the groups. */
export const commandsOf = (groups: string, seed = 1): string[] =>
  output(`.ci/run --commands ${groups}`, { SEED: String(seed) })
    .split('\n')
    .map((line) => line.replace(/^\S+ /, ''))

/** The program of each name of `npm run suite`. */
export const suites = new Map(
  [...readText('test/suite.ts').matchAll(/^ {2}'?([\w:-]+)'?: \[\s*'(\S+)'/gm)].map(
    ([, name = '', path = '']) => [name, path],
  ),
)

/** Replaces each call of a script with the script's command line, and the name of a suite with its program. */
export const expanded = (command: string): string =>
  command
    .replace(scriptCall, (_, name: string) => expanded(scripts[name] ?? `NO-SCRIPT-${name}`))
    .replace(
      /test\/suite\.ts (\S+)/,
      (_, name: string) => suites.get(name) ?? `test/NO-SUITE-${name}.ts`,
    )
