/** The warning of a standalone peer in production. A process gets it once, so one test has all cases in their order. */
import { pathToFileURL } from 'node:url'
import { open, type OpenOptions, type ReplicaOptions } from 'conclave'
import { expect, onTestFinished, test, vi } from 'vitest'
import { temporaryFolder } from '../workspace.ts'

test('a standalone peer without an id or a backup warns once, and only in production', async () => {
  const warnings: string[] = []
  const onWarning = (warning: Error & { readonly code?: string }): void => {
    if (warning.code === 'CONCLAVE_STANDALONE') warnings.push(warning.message)
  }
  process.on('warning', onWarning)
  onTestFinished(() => {
    process.off('warning', onWarning)
    vi.unstubAllEnvs()
  })
  const countAfter = async (mode: string, id?: number, backup = ''): Promise<number> => {
    vi.stubEnv('NODE_ENV', mode)
    const common = {
      dir: await temporaryFolder(),
      ensemble: 'standalone',
      thread: 'inline',
      backup,
    } as const
    const options: OpenOptions | ReplicaOptions = id === undefined ? common : { ...common, id }
    await (await open(options)).close()
    return warnings.length
  }

  expect(await countAfter('development')).toBe(0)
  expect(await countAfter('production', 1)).toBe(0)
  expect(
    await countAfter('production', undefined, pathToFileURL(await temporaryFolder()).href),
  ).toBe(0)
  expect(await countAfter('production')).toBe(1)
  expect(await countAfter('production')).toBe(1)
  expect(warnings[0]).toMatch(/run their own jobs.*dns:\/\/.*id: 1/)
})
