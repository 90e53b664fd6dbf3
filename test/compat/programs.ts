/** Installs each client with the tools of its language, and runs its program. */
import { execFile } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { playTranscript, type ConsoleCommand } from './console.ts'
import { olderZooKeeperVersion, type ApacheVersion } from '../support/processes/apache-zookeeper.ts'
import { goProgram } from '../support/processes/go-program.ts'
import { installed } from '../support/processes/installed.ts'
import { competeWith } from './shared-owners.ts'

const execute = promisify(execFile)
const here = dirname(fileURLToPath(import.meta.url))
const examples = join(here, '../../examples/zookeeper-clients')

/** Runs a client's program on these servers, `host:port,…`. Its output must end with `done`. */
export type Program = (servers: string) => Promise<string>

/** The environment of all programs. */
export const environment = { ...process.env, PYTHONDONTWRITEBYTECODE: '1' }

/** Returns the path of a program in this folder. */
export function pathOf(program: string): string {
  return join(here, program)
}

/** Returns the output of a command. */
export async function output(command: string, ...options: string[]): Promise<string> {
  const { stdout } = await execute(command, options, { timeout: 180_000, env: environment })
  return stdout
}

/** Returns the Python interpreter that has kazoo. */
export async function python(): Promise<string> {
  const requirements = ['kazoo==2.11.0', 'pure-sasl==0.6.2']
  const folder = await installed('python', requirements.join(), async (into) => {
    await execute('python3', ['-m', 'venv', into])
    await execute(join(into, 'bin/python'), ['-m', 'pip', 'install', '--quiet', ...requirements])
  })
  return join(folder, 'bin/python')
}

/** Returns the class path that a file in `java` describes. */
export async function classPath(file = 'pom.xml'): Promise<string> {
  const pom = pathOf(`java/${file}`)
  const folder = await installed('java', await readFile(pom), (into) => {
    const options = ['--quiet', '--batch-mode', '--file', pom, `-DoutputDirectory=${into}`]
    return execute('mvn', [...options, 'dependency:copy-dependencies'])
  })
  return join(folder, '*')
}

/** Returns the command that runs a Java program from its source. */
export async function javaCommand(
  program: string,
  ...options: string[]
): Promise<readonly [string, ...string[]]> {
  const quiet = '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn'
  return ['java', quiet, '-cp', await classPath(), program, ...options]
}

async function java(program: string, servers: string): Promise<string> {
  return output(...(await javaCommand(program, servers)))
}

/** Returns the command for zkCli, which prints a line once it is connected. */
export async function zkCli(): Promise<ConsoleCommand> {
  const quiet = '-Dorg.slf4j.simpleLogger.defaultLogLevel=off'
  const main = [quiet, '-cp', await classPath(), 'org.apache.zookeeper.ZooKeeperMain']
  return (server) => ['java', ...main, '-waitforconnection', '-server', server]
}

/** Compiles a C program with Debian's client. Returns the executable. */
export async function compiledC(source: string): Promise<string> {
  const folder = await installed('c', await readFile(source), (into) => {
    const flags = ['-Wall', '-Wextra', '-Werror', '-DTHREADED', '-o', join(into, 'program')]
    return execute('cc', [...flags, source, '-lzookeeper_mt', '-lpthread'])
  })
  return join(folder, 'program')
}

/** Builds a Go program from its folder. Returns the executable. */
export function compiledGo(program: string): Promise<string> {
  return goProgram(pathOf('go'), program)
}

/** Runs the examples one after the other, because they use the same znodes. */
async function runExamples(servers: string): Promise<string> {
  const printed = [
    await output(await python(), join(examples, 'python/data.py'), servers),
    await java(join(examples, 'java/Data.java'), servers),
    await output(await compiledC(join(examples, 'c/data.c')), servers),
  ].join('')
  const wanted = 'hello from Python\nhello from Java\nhello from C\n'
  if (printed !== wanted) throw new Error(`expected:\n${wanted}received:\n${printed}`)
  return `${printed}done`
}

/** Runs the suite of sessions in a separate run of vitest. */
async function runSessions(servers: string, version: ApacheVersion): Promise<string> {
  const vitest = join(here, '../../node_modules/vitest/vitest.mjs')
  const server = { CONCLAVE_ZOOKEEPER: `zk://${servers}`, CONCLAVE_ZOOKEEPER_VERSION: version }
  const { stdout } = await execute(
    process.execPath,
    [vitest, 'run', '--reporter=dot', '--no-color'],
    { cwd: join(here, '../..'), env: { ...process.env, ...server }, timeout: 300_000 },
  )
  const [tests = ''] = /Tests +[^\n]*/.exec(stdout) ?? []
  return `${tests}\ndone`
}

/** The programs that run our own sessions, with the version of Apache ZooKeeper for each. */
export const sessionServers: Readonly<Record<string, ApacheVersion>> = {
  session: '3.9.5',
  'session-3.5': olderZooKeeperVersion,
}

/** All programs by name. */
export const programs: Readonly<Record<string, Program>> = {
  async kazoo(servers) {
    return output(await python(), pathOf('python/kazoo_client.py'), servers)
  },
  async 'kazoo-recipes'(servers) {
    return output(await python(), pathOf('python/kazoo_recipes.py'), servers)
  },
  async 'kazoo-shares'(servers) {
    const command = [await python(), pathOf('python/kazoo_shares.py'), servers] as const
    return competeWith('kazoo', servers, () => output(...command))
  },
  java: (servers) => java(pathOf('java/ZooKeeperProgram.java'), servers),
  curator: (servers) => java(pathOf('java/CuratorProgram.java'), servers),
  'curator-shares': (servers) =>
    competeWith('curator', servers, () => java(pathOf('java/SharingCurator.java'), servers)),
  async zkcli(servers) {
    // zkCli prints five lines until it is connected.
    return playTranscript(pathOf('transcripts/zkcli.txt'), 5, await zkCli(), servers.split(','))
  },
  async c(servers) {
    return output(await compiledC(pathOf('c/client.c')), servers)
  },
  // `cli_mt` prints two lines until it is connected.
  cli_mt: (servers) =>
    playTranscript(
      pathOf('transcripts/cli_mt.txt'),
      2,
      (server) => ['/usr/lib/zookeeper/bin/cli_mt', server],
      servers.split(','),
    ),
  async go(servers) {
    return output(await compiledGo('.'), servers)
  },
  examples: runExamples,
  ...Object.fromEntries(
    Object.entries(sessionServers).map(([name, version]) => [
      name,
      (servers: string) => runSessions(servers, version),
    ]),
  ),
}
