/** Replicas and clients of the last release work beside today's over encrypted connections, also while the secret changes. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { pathToFileURL } from 'node:url'
import { join, type App } from 'conclave/recipes'
import { expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../../support/processes/free-ports.ts'
import { until } from '../../support/processes/waiting.ts'
import { releasedProgram } from '../../system/acceptance/released-program.ts'

const [former, next] = ['the former secret of this test', 'the next secret of this test']

/** Expects that each app reads what the others write, and gets their direct messages. */
async function expectExchange(apps: readonly App[], step: string): Promise<void> {
  const heard = new Set<string>()
  const channels = apps.map((app) => app.channels<number>(step, { direct: true }))
  for (const [to, one] of channels.entries())
    await one.subscribe('all', (from) => void heard.add(`${from} ${to}`), {
      onGap: () => undefined,
    })
  await until(`all direct messages arrive ${step}`, async () => {
    for (const [from, one] of channels.entries()) await one.publish('all', from)
    return heard.size === apps.length ** 2
  })
  for (const [from, writer] of apps.entries()) {
    await writer.map('values').set(step, from, { timeoutMs: 30_000 })
    for (const reader of apps)
      await until(
        `a write arrives ${step}`,
        async () => (await reader.map('values').get(step)) === from,
      )
  }
}

test('a pair and its clients roll from the last release to this version, and to another secret', async () => {
  const program = await releasedProgram('test/compat/released/recipes-entry.ts')
  const released = ((await import(program.href)) as { readonly join: typeof join }).join
  const folder = mkdtempSync(`${tmpdir()}/conclave-`)
  const ensemble = pathToFileURL(mkdtempSync(`${folder}/bucket-`)).href
  const apps: App[] = []
  onTestFinished(async () => {
    for (const app of apps) await app.close()
    rmSync(folder, { recursive: true })
  })
  const start = async (joinAs: typeof join, secret: string[], replica = true): Promise<App> => {
    const [port = 0] = await freePorts(1)
    const own = { dir: `${folder}/${port}`, listen: { host: '127.0.0.1', port } }
    const app = await joinAs({ ...own, ensemble, secret, replica }, '/shop')
    // Clients close first, while a replica still answers them.
    if (replica) apps.push(app)
    else apps.unshift(app)
    return app
  }
  const replicas = [await start(released, [former]), await start(released, [former])]
  const roll = async (secret: string[], clients: readonly App[], name: string): Promise<void> => {
    for (const step of ['during', 'after']) {
      replicas.push(await start(join, secret))
      await replicas.shift()?.close()
      await expectExchange([...replicas, ...clients], `${step}-${name}`)
    }
  }
  const [oldClient, client] = [
    await start(released, [former], false),
    await start(join, [next, former], false),
  ]

  await roll([former, next], [oldClient, client], 'the-upgrade')
  await oldClient.close()
  await roll([next], [client], 'the-rotation')

  await expect(start(released, [former], false)).rejects.toMatchObject({ code: 'AUTH_FAILED' })
})
