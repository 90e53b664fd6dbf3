/** A project outside the checkout, into which Conclave is installed as anybody installs it. */
import assert from 'node:assert/strict'
import { execFile, spawn, type ChildProcess } from 'node:child_process'
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { ServiceProcess } from '../../support/processes/service-process.ts'
import { portOf, roleOf, word } from '../../../packages/cli/test/serve-output.ts'
import { until } from '../../support/processes/waiting.ts'

interface Context {
  readonly cwd?: string
  readonly env?: NodeJS.ProcessEnv
}

interface Start extends Context {
  readonly args?: readonly string[]
}

/** Without what npm told us of the repository; and nothing may be compiled. */
export const clean = {
  ...Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !/^(npm_|INIT_CWD|NODE_)/i.test(name)),
  ),
  CC: 'false',
  CXX: 'false',
  MAKE: 'false',
}

/** Runs a command, and returns what it prints. Rejects with all that it said, if it fails. */
export async function run(
  command: string,
  args: readonly string[],
  { cwd, env }: Context = {},
): Promise<string> {
  // On Windows, `npm` is a batch file, which only a shell can start. `npm run` names the program behind it.
  const npm = process.env['npm_execpath']
  if (command === 'npm' && process.platform === 'win32' && npm !== undefined)
    return run(process.execPath, [npm, ...args], { ...(cwd && { cwd }), ...(env && { env }) })
  try {
    const options = { cwd, env: { ...clean, ...env }, maxBuffer: 1 << 26 }
    return (await promisify(execFile)(command, args, options)).stdout
  } catch (error) {
    const { stdout, stderr } = error as { readonly stdout: string; readonly stderr: string }
    throw new Error(`${command} ${args.join(' ')} in ${cwd}:\n${stdout}${stderr}`, { cause: error })
  }
}

/** The same program with `require`, where nothing can be awaited outside a function. */
export function asCommonJs(program: string): string {
  const imports = /^import (?:type )?(\{[^}]*\}) from ('[^']+')$/gm
  const lines = [...program.matchAll(imports)].map(
    ([, names, from]) => `const ${names} = require(${from})\n`,
  )
  return `${lines.join('')}void (async () => {\n${program.replace(imports, '')}})()\n`
}

/** Replaces each of these texts, which must be there. */
export function replaced(program: string, changes: Readonly<Record<string, string>>): string {
  return Object.entries(changes).reduce((text, [from, to]) => {
    assert.ok(text.includes(from), `the example has no ${from}`)
    return text.replace(from, to)
  }, program)
}

export class Project {
  readonly folder: string

  constructor(folder: string) {
    this.folder = folder
    mkdirSync(folder)
    this.write('package.json', '{ "private": true }\n')
  }

  write(name: string, text: string): void {
    writeFileSync(join(this.folder, name), text)
  }

  async install(packages: readonly string[]): Promise<void> {
    const fromCache = ['--prefer-offline', '--no-audit', '--no-fund']
    await run('npm', ['install', ...fromCache, ...packages], { cwd: this.folder })
  }

  /** Runs a file of the project, in an empty folder. */
  runFresh(file: string, ...options: readonly string[]): Promise<string> {
    const cwd = mkdtempSync(join(this.folder, 'run-'))
    return run('node', [...options, join(this.folder, file)], { cwd })
  }

  /** Starts a file of the project. */
  start(file: string, { cwd, env, args = [] }: Start): ChildProcess {
    return spawn('node', [join(this.folder, file), ...args], {
      cwd,
      env: { ...clean, ...env },
      stdio: ['ignore', 'pipe', 'pipe'],
    })
  }

  /** Starts a file of the project with a runtime's command. */
  startWith([program = '', ...args]: readonly string[], file: string, cwd: string): ChildProcess {
    const options = { cwd, env: clean }
    return spawn(program, [...args, join(this.folder, file)], {
      ...options,
      stdio: ['ignore', 'pipe', 'pipe'],
    })
  }

  /** Starts the command as the documents say, asks it something as a client, and ends it. */
  async serve(): Promise<void> {
    const data = mkdtempSync(join(this.folder, 'served-'))
    const args = ['conclave', 'serve', '--port', '0', '--dir', data, '--words', 'ruok']
    const served = new ServiceProcess({
      command: ['npx', ...args],
      channel: 'text',
      cwd: this.folder,
      env: clean,
      isGroup: true,
    })
    try {
      await until('conclave serve leads', () => roleOf(served) === 'leader')
      assert.equal(await word(portOf(served), 'ruok'), 'imok')
    } finally {
      served.signal('SIGTERM')
      await served.ended
    }
  }
}
