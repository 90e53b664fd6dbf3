/** A standalone peer in production, which is usually a variable that has not reached the process. */
import { pathToFileURL } from 'node:url'
import { open, share } from 'conclave'
import { expect, onTestFinished, test, vi } from 'vitest'
import { temporaryFolder } from '../workspace.ts'

test.each(Object.entries({ open, share }))(
  '%s refuses it without an id or a backup',
  async (_, start) => {
    onTestFinished(() => void vi.unstubAllEnvs())
    const startIn = async (mode: string, more: object = {}): Promise<void> => {
      vi.stubEnv('NODE_ENV', mode)
      const dir = await temporaryFolder()
      await (await start({ dir, ensemble: 'standalone', thread: 'inline', ...more })).close()
    }

    await startIn('development')
    await startIn('production', { id: 1 })
    await startIn('production', { backup: pathToFileURL(await temporaryFolder()).href })
    for (const backup of [undefined, '', ' ']) {
      await expect(startIn('production', { backup })).rejects.toMatchObject({
        code: 'BAD_OPTION',
        message: expect.stringMatching(/run every job.*ENSEMBLE.*id: 1/) as unknown,
      })
    }
  },
)
