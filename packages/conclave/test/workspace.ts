/** Directories, ports and peers for a single test. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { open, type OpenOptions, type Peer } from 'conclave'
import { onTestFinished } from 'vitest'
import { freePorts } from '../../../test/support/processes/free-ports.ts'

export { freePorts }

/** Short timeouts for quick tests, but long enough for a busy machine. */
export const timing = { heartbeatMs: 50, silentPeerMs: 1_000, electionSettleMs: 50 }

/** The option `thread` for the peers of a test. vitest.config.ts runs some tests with both values. */
export const thread = process.env['CONCLAVE_TEST_THREAD'] === 'inline' ? 'inline' : 'worker'

/** Creates a directory that is removed after the test. */
export async function temporaryFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'conclave-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true, maxRetries: 3 }))
  return folder
}

/** Opens a peer that is closed after the test. */
export async function openPeer(options: OpenOptions): Promise<Peer> {
  const peer = await open({ timing, thread, ...options })
  onTestFinished(() => peer.close({ timeoutMs: 1 }))
  return peer
}

/** Returns the options for each peer of an ensemble on this machine. */
export async function ensembleOptions(
  count: number,
  changes: Partial<OpenOptions> = {},
): Promise<readonly OpenOptions[]> {
  const folder = await temporaryFolder()
  const ports = await freePorts(count)
  const ensemble = ports.map((port, index) => ({ id: index + 1, host: '127.0.0.1', port }))
  return ensemble.map(({ id }) => ({
    id,
    dir: join(folder, String(id)),
    ensemble,
    secret: 'the secret of this test',
    ...changes,
  }))
}
