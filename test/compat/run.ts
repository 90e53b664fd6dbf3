/**
 * `npm run suite -- compat [names] [--short] [--apache] [--list]`: runs existing clients of ZooKeeper, each on three
 * peers of its own. `session` and `session-3.5` run our own sessions on Apache ZooKeeper. The
 * clients are installed first; a client that cannot be installed is a failure.
 *
 * The programs named `-survives` share three peers, whose leader is killed every five seconds,
 * three times or as often as `--kills` says. `--survive` runs only these.
 *
 * The programs of authentication.ts start their own servers. `kafka` runs only if it is named.
 * `--short` leaves out `session-3.5`.
 *
 * `--apache` runs everything on a server of Apache ZooKeeper, without kills. This shows that the
 * programs expect the right answers.
 */
import { parseArgs } from 'node:util'
import { printList } from '../support/list.ts'
import { sleep } from '../support/processes/waiting.ts'
import { apacheEnsemble } from './apache-zookeeper.ts'
import { authenticating, namedOnly } from './authentication.ts'
import { servingEnsemble } from './ensemble.ts'
import { killEveryMs, mortalEnsemble } from './mortal-ensemble.ts'
import { programs, sessionServers, type Program } from './programs.ts'
import { survivors, type StartSurvivor } from './survivors.ts'

const { values, positionals } = parseArgs({
  options: {
    apache: { type: 'boolean', default: false },
    list: { type: 'boolean', default: false },
    short: { type: 'boolean', default: false },
    survive: { type: 'boolean', default: false },
    kills: { type: 'string', default: '3' },
  },
  allowPositionals: true,
})

const names = Object.keys({ ...programs, ...authenticating, ...namedOnly, ...survivors })
const unknown = positionals.filter((name) => !names.includes(name))
if (unknown.length > 0)
  throw new Error(`no client ${unknown.join()}; there are ${names.join(', ')}`)
if (values.survive) positionals.push(...Object.keys(survivors))
/** The programs that start their own servers. */
const own = { ...authenticating, ...(positionals.length === 0 ? {} : namedOnly) }

/** Returns the clients that were selected on the command line. */
function asked<Client>(clients: Readonly<Record<string, Client>>): [string, Client][] {
  const isUsual = (name: string): boolean => !values.short || name !== 'session-3.5'
  const isAsked = (name: string): boolean =>
    positionals.length === 0 ? isUsual(name) : positionals.includes(name)
  return Object.entries(clients).filter(([name]) => isAsked(name))
}

/** Runs a program on three peers, or on Apache ZooKeeper. Returns its output. */
async function told(name: string, program: Program): Promise<string> {
  const version = sessionServers[name]
  const onApache = values.apache || version !== undefined
  const served = await (onApache ? apacheEnsemble(version) : servingEnsemble())
  const printed = (await program(served.servers).finally(() => served.close())).trim()
  if (!printed.endsWith('done')) throw new Error(`it ended early:\n${printed}`)
  return printed.split('\n').join(', ')
}

/** Runs all of these clients at once while leaders are killed. Returns which of them passed. */
async function survive(clients: readonly [string, StartSurvivor][]): Promise<boolean[]> {
  const mortal = values.apache ? undefined : await mortalEnsemble()
  const served = mortal ?? (await apacheEnsemble())
  try {
    const started = clients.map(([, start]) => start(served.servers))
    await Promise.allSettled(started)
    const kills = Number(values.kills)
    await (mortal?.killLeaders(kills) ?? sleep(kills * killEveryMs))
    const finished = started.map(async (survivor) => (await survivor).finish())
    return await Promise.all(clients.map(([name], index) => passes(name, finished[index])))
  } finally {
    await served.close()
  }
}

async function passes(name: string, run: Promise<string> | undefined): Promise<boolean> {
  const begun = Date.now()
  try {
    const printed = await run
    const seconds = ((Date.now() - begun) / 1_000).toFixed(1)
    console.log(`${name}: passed in ${seconds} s: ${printed}`)
    return true
  } catch (error) {
    const output = error instanceof Error && 'stderr' in error ? String(error.stderr) : ''
    console.log(`${name}: FAILED: ${String(error)}\n${output}`)
    return false
  }
}

async function runPrograms(isChosen: (name: string) => boolean): Promise<void> {
  for (const [name, program] of asked(programs)) {
    if (isChosen(name)) passed.push(await passes(name, told(name, program)))
  }
}

async function runAuthenticating(): Promise<void> {
  for (const [name, program] of asked(own)) passed.push(await passes(name, program(values.apache)))
}

if (values.list) {
  const chosen = asked({ ...programs, ...own, ...survivors }).map(([name]) => name)
  printList(names, chosen)
}
const passed: boolean[] = []
const withJava = /^(java|curator|zkcli|examples|session)/
// Clients mostly wait, or are being installed, so two run at a time. Two runs of Maven must not fill its cache together.
await Promise.all([
  runPrograms((name) => values.apache || withJava.test(name)).then(runAuthenticating),
  runPrograms((name) => !values.apache && !withJava.test(name)),
])
const surviving = asked(survivors)
if (surviving.length > 0) passed.push(...(await survive(surviving)))
// A failed client may still have open connections.
process.exit(passed.every(Boolean) ? 0 : 1)
