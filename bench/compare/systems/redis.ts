/** One Redis that makes every write durable. */
import { mkdirSync } from 'node:fs'
import { Ensemble } from '../../../test/support/processes/ensemble.ts'
import { benchDirectory } from '../../harness.ts'
import { requireProgram } from './system.ts'

/** Returns its address, and adds what must be ended to `endings`. Throws `MissingProgram`. */
export async function startDurableRedis(
  endings: (() => Promise<unknown>)[],
  onStarted?: (pid: number) => unknown,
): Promise<{ host: string; port: number }> {
  requireProgram('redis-server', "install Debian's package redis-server")
  const host = '127.0.0.1'
  const redis = await Ensemble.start({
    count: 1,
    parent: benchDirectory(),
    launch({ dir, clientPort }) {
      mkdirSync(dir)
      const place = ['--bind', host, '--port', String(clientPort), '--dir', dir]
      const durable = ['--save', '', '--appendonly', 'yes', '--appendfsync', 'always']
      return { command: ['redis-server', ...place, ...durable], channel: 'none' }
    },
  })
  endings.push(() => redis.end())
  onStarted?.(redis.member(1).process.pid)
  return { host, port: redis.member(1).clientPort }
}
