/**
 * Sends the same random requests to each framework with its Redis store and with ours, over three replicas and through a rollout.
 * All answers must be equal, except those of differences.ts. It needs `redis-server`, and installs the frameworks.
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { fileURLToPath } from 'node:url'
import * as fc from 'fast-check'
import { Project } from '../../../../package/install/project.ts'
import { Ensemble } from '../../../../support/processes/ensemble.ts'
import { freePorts } from '../../../../support/processes/free-ports.ts'
import { bundled } from '../../../../support/processes/one-file.ts'
import { ServiceProcess } from '../../../../support/processes/service-process.ts'
import { sleep } from '../../../../support/processes/waiting.ts'
import { releasedProgram } from '../../released-program.ts'
import type { ProgramOf } from '../../harness/runner.ts'
import { Replicas, type Replica } from '../replicas.ts'
import type { ServiceName } from './compared-process.ts'
import { checkDifferences, exchangeMs } from './differences.ts'
import { Visitor } from './visitor.ts'

type Paths = Partial<Record<ServiceName, readonly string[]>>

const entry = 'test/system/acceptance/stores/differential/compared-process.ts'
const statuses = ['200', '200', '400']
const ofSessions = ['visit', 'visit', 'visit', 'read', 'read', 'remember', 'renew', 'logout']
const ofCaches = ['set', 'set', 'set-lasting', 'set-brief', 'delete', 'clear', 'has', 'get', 'get']
/** The requests to each service. */
const requests: Paths = {
  express: statuses,
  'express-skip-successful': statuses,
  'express-skip-failed': statuses,
  fastify: statuses,
  'fastify-function': statuses,
  nest: statuses,
  'express-session': ofSessions,
  'fastify-session': ofSessions,
  keyv: ofCaches,
  'express-function': statuses,
  'express-slow-down': statuses,
  'fastify-continue': statuses,
  'fastify-backoff': statuses,
}

/** With `isUpgrade`, the rollout replaces replicas of the last release. */
export function comparison(
  hosts: Readonly<Record<string, string>>,
  isUpgrade = false,
): ProgramOf<unknown> {
  const isKeyvRedis5 = hosts['@keyv/redis']?.startsWith('5') === true
  const paths = isKeyvRedis5 ? requests : { ...requests, keyv: [...ofCaches, 'delete-many'] }
  return async (_, say) => {
    say(execFileSync('redis-server', ['--version'], { encoding: 'utf8' }).trim())
    const scratch = mkdtempSync(`${tmpdir()}/conclave-stores-`)
    const [port = 0] = await freePorts(1)
    const command = ['redis-server', '--bind', '127.0.0.1', '--port', `${port}`, '--save', '']
    const redis = new ServiceProcess({ command, channel: 'none', cwd: scratch })
    let replicas: Replicas | undefined
    try {
      const project = new Project(`${scratch}/service`)
      await project.install([
        '--ignore-scripts',
        '--legacy-peer-deps',
        ...Object.entries(hosts).map((pair) => pair.join('@')),
      ])
      const names = [...Object.keys(paths), 'express-brief', 'fastify-ban']
      replicas = await start(
        project.folder,
        { names, redisUrl: `redis://127.0.0.1:${port}` },
        isUpgrade,
      )
      say(await compare(replicas, paths))
      const ports = replicas.all.map(({ clientPort }) => clientPort)
      await checkRedirects(ports)
      say(`${await checkDifferences(ports, isKeyvRedis5)} differences are as the manual says`)
    } finally {
      await replicas?.end()
      await redis.kill()
      rmSync(scratch, { recursive: true })
    }
  }
}

async function start(cwd: string, settings: object, isUpgrade: boolean): Promise<Replicas> {
  const current = await bundled(entry)
  const first = isUpgrade ? fileURLToPath(await releasedProgram(entry)) : current
  const startedIds = new Set<number>()
  return new Replicas(
    await Ensemble.start({
      launch({ id, options, clientPort: port }) {
        const program = startedIds.has(id) ? current : first
        startedIds.add(id)
        const own = { ...settings, options, port }
        return { cwd, command: [process.execPath, program, JSON.stringify(own)] }
      },
      started: (member) => member.process.nextNotice(),
      leads: async (member) => member.ask({ type: 'leads' }),
    }),
  )
}

/** In each round, each visitor sends one request to a random replica. Returns a summary. */
async function compare(replicas: Replicas, paths: Paths): Promise<string> {
  const visitors = (Object.keys(paths) as ServiceName[]).flatMap((service) =>
    [0, 1, 2, 3].map((number) => new Visitor(service, `user-${number}`)),
  )
  const numbers = await fc.sample(fc.noBias(fc.nat()), { seed: 1, numRuns: 10_000 })
  const pick = <T>(all: readonly T[]): T => all[numbers.pop()! % all.length]!
  const mismatches: string[] = []
  const counts: Record<string, number> = {}
  const check = async (visitor: Visitor, { clientPort }: Replica, path: string): Promise<void> => {
    const answers = await visitor.visit(clientPort, path)
    const status = answers[0]!.slice(0, 3)
    counts[status] = (counts[status] ?? 0) + 1
    if (new Set(answers).size > 1 || status === '500')
      mismatches.push([`${visitor.service} /${path}`, ...answers].join('\n  '))
  }
  const rounds = async (up: readonly Replica[]): Promise<void> => {
    for (let round = 0; round < 2; round += 1) {
      await sleep(exchangeMs)
      await Promise.all(visitors.map((one) => check(one, pick(up), pick(paths[one.service]!))))
    }
    await check(new Visitor('express-session', 'admin'), pick(up), 'length')
    await sleep(exchangeMs)
  }
  await rounds(replicas.all)
  await replicas.rollOut(rounds)
  assert.ok(
    mismatches.length === 0,
    `answers of Redis, default and strict:\n${mismatches.join('\n')}`,
  )
  return `equal answers, by status: ${JSON.stringify(counts)}`
}

/** A browser follows a redirect when it has the headers, and must find its session at any replica. */
async function checkRedirects(ports: readonly number[]): Promise<void> {
  const visitor = new Visitor('express-session', 'hasty')
  let last: Promise<string> | undefined
  for (let at = 0; at < 60; at += 1)
    last = (await visitor.send('default', ports[at % ports.length]!, 'visit')).text()
  assert.equal(await last, '[60,60]')
}
