/** The manual, the alert rules and the dashboard name only metrics that a peer or an app has, and the code for Fastify works. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { compileFunction } from 'node:vm'
import { open } from 'conclave'
import { httpHandler } from 'conclave/http'
import { register } from 'conclave/metrics'
import { join as joinApp } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { fastify, type FastifyInstance } from 'fastify'
import { Registry } from 'prom-client'
import { expect, onTestFinished, test } from 'vitest'
import { readText } from '../support/source-files.ts'

const guide = readText('docs/production/monitoring.md') + readText('docs/production/metrics.md')
const rules = readText('examples/deploy/alerts.yaml')

/** Returns the code after this text. */
function codeAfter(start: string): string {
  const [, code] = /```js\n(.*?)```/s.exec(guide.slice(guide.indexOf(start))) ?? []
  return code ?? ''
}

async function application(): Promise<FastifyInstance> {
  const dir = await mkdtemp(join(tmpdir(), 'conclave-'))
  onTestFinished(() => rm(dir, { recursive: true, force: true }))
  const backup = pathToFileURL(dir).href
  const options = { id: 1, dir: join(dir, 'data'), ensemble: 'standalone', backup } as const
  const peer = await open({ ...options, zookeeper: { port: 0 } })
  onTestFinished(() => peer.close())
  await peer.ready({ timeoutMs: 60_000 })
  const app = fastify()
  onTestFinished(() => app.close())
  const handler = httpHandler(peer, { basePath: '/conclave', writable: true })
  const mount = compileFunction(codeAfter('Fastify. The parser'), ['server', 'handler'])
  Reflect.apply(mount, undefined, [app, handler])
  return app
}

test('the guide and the dashboard name metrics that /metrics or an app has', async () => {
  const app = await application()
  const registry = new Registry()
  await using group = await ensemble({ peers: 2, bucket: true })
  register(await joinApp(() => group.peer(1).session(), '/shop', { clock: group.clock }), registry)
  // Only a pair has the metric of the casting vote.
  register(group.peer(1), registry)
  const body = `${(await app.inject('/conclave/metrics')).body}${await registry.metrics()}`
  const known = new Set(
    Array.from(body.matchAll(/^(?:# TYPE )?(conclave_\w+)/gm), ([, name]) => name),
  )

  for (const text of [guide, rules, readText('docs/grafana-dashboard.json')]) {
    // A link to a warning's entry names no metric.
    const named = new Set(text.match(/(?<!warnings\.md#)conclave_\w+/g))
    expect(named.size).toBeGreaterThan(10)
    expect([...named].filter((name) => !known.has(name))).toEqual([])
  }
  // The guide lists every metric.
  const listed = Array.from(body.matchAll(/^# TYPE (\w+)/gm), ([, name = '']) => name)
  expect(listed.filter((name) => !guide.includes(`| \`${name}\` |`))).toEqual([])
})

test('the guide says what to do about every alert', () => {
  expect(new Set(guide.match(/(?<=`)Conclave[A-Z]\w+/g))).toEqual(
    new Set(rules.match(/(?<=alert: )\w+/g)),
  )
})

test('the code for Fastify leaves the body to the handler', async () => {
  const app = await application()
  const payload = { timeoutMs: -7 }

  const { statusCode, body } = await app.inject({
    method: 'POST',
    url: '/conclave/v1/handover',
    payload,
  })
  expect([statusCode, body]).toEqual([400, expect.stringContaining('timeoutMs is -7')])
  expect((await app.inject('/conclave/readyz')).body).toBe('ok\n')
})
