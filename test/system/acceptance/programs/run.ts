/**
 * `npm run suite -- programs [--short] [names]`: sends SIGTERM to each kind of program in kinds.ts, with Conclave and
 * without it, during a request, a download and a job. With Conclave it must end in the same way, lose nothing more, and
 * take longer only by its job. The long form also runs on the oldest Node, and takes about ten minutes. The short form
 * allows more time, because it shares the machine. Needs the right to use `unshare`.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempSync } from 'node:fs'
import { get, type IncomingMessage } from 'node:http'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { clean, type Project } from '../../../package/install/project.ts'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { processOneOf } from '../../../support/processes/process-one.ts'
import { ServiceProcess } from '../../../support/processes/service-process.ts'
import { nowMs, sleep, until } from '../../../support/processes/waiting.ts'
import { runSuite, type ProgramOf } from '../harness/runner.ts'
import { httpClient } from '../web-rollouts/clients.ts'
import { newProject } from '../web-rollouts/projects.ts'
import { downloadBytes, jobMs, kinds, type Kind } from './kinds.ts'

interface Extent {
  /** How much longer than its work a stop may take. */
  readonly slackMs: number
}

/** A process that lives this long after the signal, and has warned, would live until the platform kills it. */
const runsOnMs = 14_000

/** Starts the program and its work, and stops it. */
async function stop(
  project: Project,
  kind: Kind,
  command: readonly string[],
  hasConclave: boolean,
) {
  const [port = 0] = await freePorts(1)
  const DATA = hasConclave ? mkdtempSync(join(project.folder, 'data-')) : undefined
  const env = { ...clean, ...kind.env, PORT: String(port), DATA }
  const launch = { channel: 'text', cwd: project.folder, env, isGroup: true } as const
  const service = new ServiceProcess({ ...launch, command: [...(kind.prefix ?? []), ...command] })
  // Without Conclave, a connection that is kept alive would delay the close of Fastify by 72 s.
  const headers = { connection: 'close' }
  const send = httpClient(port, () => headers)
  try {
    await until('it serves', () => send('/ready').then(Boolean, () => false))
    const downloading = get({ host: '127.0.0.1', port, path: '/download', headers })
    const [download] = (await once(downloading, 'response')) as [IncomingMessage]
    download.on('error', () => undefined)
    await send('/job')
    await until('the job runs', () => !hasConclave || service.text.includes('the job has begun'))
    const answer = send('/slow').catch(() => 'cut')
    await until('the request runs', () => service.text.includes('the request has begun'))
    const signalledMs = nowMs()
    if (kind.isGroup === true) service.signal('SIGTERM')
    else process.kill(kind.prefix === undefined ? service.pid : processOneOf(service), 'SIGTERM')
    const received = sleep(1_000).then(() => buffer(download).catch(() => Buffer.alloc(0)))
    const ending = await Promise.race([service.ended, sleep(runsOnMs).then(() => 'runs on')])
    const tookMs = Math.round(nowMs() - signalledMs)
    const isWhole = (await received).length === downloadBytes
    return { ending, tookMs, isWhole, isAnswered: (await answer) === 'paid', text: service.text }
  } catch (error) {
    console.log(service.text.slice(-4_000))
    throw error
  } finally {
    await service.kill()
  }
}

async function compare(
  project: Project,
  kind: Kind,
  command: readonly string[],
  slackMs: number,
): Promise<string> {
  const [without, joined] = await Promise.all([
    stop(project, kind, command, false),
    stop(project, kind, command, true),
  ])
  const { text } = joined
  assert.equal(without.ending, kind.endingWithout ?? kind.ending, without.text)
  assert.equal(joined.ending, kind.ending, text)
  assert.ok(joined.isAnswered, `the request is cut:\n${text}`)
  // The `close()` of node:http cuts a download. Only a program that calls it may lose one.
  const isClosedByConclave = !without.isAnswered || without.ending === 'runs on'
  if (without.isWhole || isClosedByConclave)
    assert.ok(joined.isWhole, `the download is cut:\n${text}`)
  assert.match(text, new RegExp(`the job has ended\n[^]*${kind.cleanup ?? ''}`))
  assert.doesNotMatch(text, /CONCLAVE_(CLOSE_FAILED|WORK_FAILED)/)
  if (joined.ending === 'runs on') assert.match(text, /CONCLAVE_STOPPING.*another listener/)
  else {
    const workMs = Math.max(jobMs, without.ending === 'runs on' ? 0 : without.tookMs)
    assert.ok(joined.tookMs < workMs + slackMs, `the stop took ${joined.tookMs} ms:\n${text}`)
  }
  const summary = ({ ending, tookMs, isAnswered, isWhole }: typeof joined): string =>
    `${ending} after ${tookMs} ms, request ${isAnswered ? 'answered' : 'cut'}, download ${isWhole ? 'whole' : 'cut'}`
  return `without Conclave: ${summary(without)}; with it: ${summary(joined)}, job finished`
}

const programs: Record<string, ProgramOf<Extent>> = {}
for (const [name, kind] of Object.entries(kinds)) {
  programs[name] = async ({ slackMs }, say) => {
    const project = await newProject(name)
    const args = await kind.prepare(project)
    say(await compare(project, kind, [process.execPath, ...args], slackMs))
  }
}

await runSuite<Extent>(programs, { full: { slackMs: 2_000 }, short: { slackMs: 8_000 } })
process.exit()
