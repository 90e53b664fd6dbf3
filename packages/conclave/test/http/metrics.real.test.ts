/** `/metrics`: the text format of Prometheus, and values that are right. */
import { httpHandler } from 'conclave/http'
import { Lock } from 'conclave/recipes'
import { expect, test } from 'vitest'
import { openPeer, temporaryFolder } from '../workspace.ts'
import { serve } from './http-client.ts'

test('the metrics are valid text for Prometheus, and count what has happened', async () => {
  const dir = await temporaryFolder()
  const peer = await openPeer({ id: 3, dir, ensemble: 'standalone', zookeeper: { port: 0 } })
  const session = await peer.session()
  for (let index = 0; index < 20; index += 1) await session.create(`/n-${String(index)}`, 'abc')
  const ask = await serve(httpHandler(peer))

  const { headers, body } = await ask('GET', '/metrics')

  expect(headers['content-type']).toBe('text/plain; version=0.0.4; charset=utf-8')
  const lines = body.trimEnd().split('\n')
  const sample = /^([a-z_]+)\{peer="3"(?:,le="[\d.+Inf]+")?\} \d+(\.\d+)?(e[+-]?\d+)?$/
  expect(lines.filter((line) => !/^# (HELP|TYPE) \w+ \S/.test(line) && !sample.test(line))).toEqual(
    [],
  )
  const valueOf = (name: string): number =>
    Number(lines.find((line) => line.startsWith(`${name}{`))?.split(' ')[1])
  expect(valueOf('conclave_peer_ready')).toBe(1)
  expect(valueOf('conclave_peer_leader')).toBe(1)
  expect(valueOf('conclave_sessions')).toBe(1)
  expect(valueOf('conclave_session_expirations_total')).toBe(0)
  expect(valueOf('conclave_znodes')).toBeGreaterThanOrEqual(20)
  expect(valueOf('conclave_elections_total')).toBe(1)
  expect(valueOf('conclave_log_size_bytes')).toBeGreaterThan(0)
  // Each write waits for the one before, so each one is a sample.
  for (const name of ['conclave_commit_duration_seconds', 'conclave_log_sync_duration_seconds']) {
    expect(valueOf(`${name}_count`), name).toBeGreaterThanOrEqual(20)
    const buckets = lines.filter((line) => line.startsWith(`${name}_bucket`))
    const counts = buckets.map((line) => Number(line.split(' ')[1]))
    expect(counts).toEqual([...counts].sort((a, b) => a - b))
    expect(counts.at(-1)).toBe(valueOf(`${name}_count`))
    const mean = valueOf(`${name}_sum`) / valueOf(`${name}_count`)
    expect(mean).toBeGreaterThan(0)
    expect(mean).toBeLessThan(1)
  }
})

test('the metrics count how long the process has waited for locks', async () => {
  const peer = await openPeer({ id: 1, dir: await temporaryFolder(), ensemble: 'standalone' })
  const ask = await serve(httpHandler(peer))
  const count = async (): Promise<number> => {
    const { body } = await ask('GET', '/metrics')
    return Number(/^conclave_lock_wait_duration_seconds_count\S* (\d+)$/m.exec(body)?.[1])
  }
  const before = await count()
  const lock = new Lock(await peer.session(), '/lock')
  await Promise.all([1, 2, 3].map(() => lock.run(() => undefined)))

  expect(await count()).toBe(before + 3)
})

/** Returns what `promtool check metrics` of Prometheus would say about the names. */
function problemsOf(text: string): readonly string[] {
  const problems: string[] = []
  const seen = new Set<string>()
  for (const [, name = '', type] of text.matchAll(/^# TYPE (\S+) (\S+)$/gm)) {
    if (seen.has(name)) problems.push(`${name} is there twice`)
    seen.add(name)
    if (!/^[a-z][a-z0-9]*(_[a-z0-9]+)*$/.test(name)) problems.push(`${name} is no name`)
    if ((type === 'counter') !== name.endsWith('_total')) problems.push(`${name} is a ${type}`)
    if (/_(count|sum|bucket|info|milliseconds|ms|kb|mb)$/.test(name)) {
      problems.push(`${name} has a suffix with another meaning`)
    }
  }
  return problems
}

test.each(['worker', 'inline'] as const)(
  'the names of the metrics of a peer with the thread mode %s follow the rules of Prometheus',
  async (thread) => {
    const dir = await temporaryFolder()
    const peer = await openPeer({
      id: 1,
      dir,
      ensemble: 'standalone',
      zookeeper: { port: 0 },
      thread,
    })
    const session = await peer.session()
    await session.create('/secret', 'x', { mode: 'ephemeral' })
    const ask = await serve(httpHandler(peer))
    const { body } = await ask('GET', '/metrics')

    expect(body).toContain('# TYPE conclave_client_requests_total counter')
    expect(problemsOf(body)).toEqual([])
    expect(body).not.toMatch(/secret/)
    expect(body).not.toContain(session.id)
  },
)
