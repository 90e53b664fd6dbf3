/** The stacks of rejected calls with the installed package: they show the caller, and only files that exist. */
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { Project } from './project.ts'

const calls = { get: "await session.get('/nope')", set: "await session.set('/nope', 'a')" }

const program = `
import { connect, open } from 'conclave'

Error.stackTraceLimit = Infinity
const failures = []

async function get(session) {
  ${calls.get}
}

async function set(session) {
  ${calls.set}
}

async function fail(way, session) {
  for (const call of [get, set]) {
    await call(session).catch(({ code, stack }) => failures.push({ way, call: call.name, code, stack }))
  }
  await session.close()
}

for (const thread of ['worker', 'inline']) {
  const zookeeper = { host: '127.0.0.1', port: 0 }
  const peer = await open({ id: 1, dir: thread, ensemble: 'standalone', thread, zookeeper })
  await peer.ready()
  await fail(thread, await peer.session())
  if (thread === 'worker') await fail('connect', await connect('zk://127.0.0.1:' + peer.status().zookeeper.port))
  await peer.close()
}
console.log(JSON.stringify(failures))
`

interface Failure {
  readonly way: string
  readonly call: keyof typeof calls
  readonly code: string
  readonly stack: string
}

export async function checkStacks(project: Project): Promise<void> {
  project.write('stacks.mjs', program)
  for (const flags of [[], ['--enable-source-maps']]) {
    const failures = JSON.parse(await project.runFresh('stacks.mjs', ...flags)) as Failure[]
    assert.equal(failures.length, 6, 'two calls fail in each of three ways')
    for (const failure of failures) checkStack(failure)
    const isMapped = failures.some(({ stack }) => /\.ts:\d+/.test(stack))
    assert.equal(isMapped, flags.length > 0, 'frames name the sources with source maps')
  }
}

function checkStack({ way, call, code, stack }: Failure): void {
  const what = `${call}, ${way}: ${stack}`
  assert.equal(code, 'NO_NODE', what)
  const line = program.split('\n').findIndex((text) => text.includes(calls[call])) + 1
  assert.ok(stack.includes(`stacks.mjs:${line}:`), `the caller is missing in ${what}`)
  for (const [, place = ''] of stack.matchAll(/^ +at (?:.* \(|async )?(.+):\d+:\d+\)?$/gm)) {
    const file = place.startsWith('file:') ? fileURLToPath(place) : place
    assert.ok(file.startsWith('node:') || existsSync(file), `${file} does not exist, in ${what}`)
  }
}
